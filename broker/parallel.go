package broker

import (
	"sync/atomic"

	"github.com/weirmq/weir/host"
)

// parallel runs fn for 0..n-1 in at most so many tasks and returns the first error. A slow call holds up no other.
func parallel(h host.Host, sc *host.Scope, name string, n, tasks int, fn func(*host.Scope, int) error) error {
	var taken atomic.Int64
	g := host.NewGroup(h, sc)
	for range min(n, tasks) {
		g.Go(name, func(sc *host.Scope) error {
			for i := int(taken.Add(1)); i <= n; i = int(taken.Add(1)) {
				if err := fn(sc, i-1); err != nil {
					taken.Store(int64(n))
					return err
				}
			}
			return nil
		})
	}
	return g.Wait()
}
