package fanout

import (
	"sync/atomic"

	"github.com/weirmq/weir/internal/host"
)

// Each calls fn for 0 to n-1 on at most limit tasks and waits for them. The first error cancels the rest.
func Each(sc *host.Scope, h host.Host, n, limit int, fn func(sc *host.Scope, i int) error) error {
	if n == 1 {
		return fn(sc, 0)
	}
	var next atomic.Int64
	tasks := host.NewGroup(h, sc)
	for range min(n, limit) {
		tasks.Go("fanout", func(sc *host.Scope) error {
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				if err := sc.Err(); err != nil {
					return err
				}
				if err := fn(sc, i); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return tasks.Wait()
}
