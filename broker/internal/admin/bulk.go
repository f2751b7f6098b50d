package admin

import (
	"errors"

	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
)

// Each calls do for the items 0 to n-1 of one request, many at a time, so that their commands share the controllers'
// syncs and round trips. Items with equal keys run one after the other, in order. Every item is called, also after sc
// has ended, so that each gets a result.
func Each[K comparable](sc *host.Scope, h host.Host, n int, key func(i int) K, do func(i int)) {
	var chains [][]int
	chainOf := make(map[K]int, n)
	for i := range n {
		k := key(i)
		at, known := chainOf[k]
		if !known {
			at = len(chains)
			chainOf[k], chains = at, append(chains, nil)
		}
		chains[at] = append(chains[at], i)
	}
	run := func(_ *host.Scope, c int) error {
		for _, i := range chains[c] {
			do(i)
		}
		chains[c] = nil
		return nil
	}
	// There are more tasks than commands in flight, because a task also waits until its change is visible.
	if fanout.Each(sc, h, len(chains), 2*session.BulkCommands, run) != nil {
		for c := range chains {
			_ = run(sc, c) // it has no error
		}
	}
}

// CatchUp waits until requests see every change that the controllers have acknowledged. Unlike
// replica.Topics.CatchUp, it waits for a quorum until sc ends.
func (a *Admin) CatchUp(sc *host.Scope) error {
	for {
		if err := a.topics.CatchUp(sc); !errors.Is(err, host.ErrTimeout) || sc.Err() != nil {
			return err
		}
	}
}
