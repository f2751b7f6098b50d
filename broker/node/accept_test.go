package node_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// TestALossAcceptedWhileAServerIsDownIsServedAgain: what lies before the damage stays, the next offset lies past all
// that may have been lost, and that is so after each restart.
func TestALossAcceptedWhileAServerIsDownIsServedAgain(t *testing.T) {
	for _, orderly := range []bool{true, false} {
		t.Run(fmt.Sprintf("orderly=%t", orderly), func(t *testing.T) {
			r := spoiltIn(t, sim.Config{Seed: 31})
			require.NoError(t, r.boot())
			r.client(offline)
			require.NoError(t, r.w.Run(r.quarantined))
			end := func() {
				if orderly {
					require.NoError(t, r.stop())
				}
				r.m.KillWith(sim.KeepUnsynced)
			}
			end()
			own := r.m.Detach("wal") // a start that finds another volume there changes nothing
			r.m.Attach("wal", r.clients.Volume("blank"))
			require.Error(t, r.boot())
			r.m.KillWith(sim.KeepUnsynced)
			r.m.Detach("wal")
			r.m.Attach("wal", own)
			next := r.accept()
			require.Greater(t, next, int64(holedAt))
			r.m.KillWith(sim.KeepUnsynced)
			for i := range 3 {
				require.NoError(t, r.boot())
				var at int64
				var kept, behind, whole []string
				r.client(func(c *client) (err error) {
					if at, err = c.produce(0, fmt.Sprint("after ", i)); err != nil {
						return err
					}
					if kept, _, err = c.fetch(0, 0); err != nil {
						return err
					}
					if behind, _, err = c.fetch(0, holedAt); err != nil {
						return err
					}
					whole, _, err = c.fetch(1, 0)
					return err
				})
				require.Equal(t, next+int64(i), at)
				require.Equal(t, "value 0 of partition 0", kept[0], "what lies before the damage is there")
				require.NotContains(t, kept, spoiltValue)
				require.Equal(t, "after 0", behind[0], "the gap is skipped")
				require.Len(t, whole, 6, "the other partition is whole")
				end()
			}
		})
	}
}

// TestALossIsNotAcceptedBeforeItsCopy: what damage left would be gone for good.
func TestALossIsNotAcceptedBeforeItsCopy(t *testing.T) {
	r := spoiltIn(t, sim.Config{Seed: 31})
	require.NoError(t, r.boot())
	r.client(offline)
	accept := func(withoutCopy bool) error {
		return r.w.Do(r.m, func(_ host.Host, sc *host.Scope) error {
			_, err := node.Operator{Meta: r.node.Metadata(), WithoutCopy: withoutCopy}.Accept(sc, testTopic, 0, "somebody")
			return err
		})
	}
	lost := func() (holes []node.Offline) {
		holes, _ = node.Operator{Meta: r.node.Metadata()}.Look()
		return holes
	}
	require.NoError(t, r.w.Run(func() bool { return len(lost()) == 1 && lost()[0].To < 0 }))
	r.w.SetFaults(sim.Faults{StoreError: sim.Always}) // the hole is reported after an upload, and then copied
	require.ErrorIs(t, accept(false), node.ErrNotCopied)
	require.NoError(t, accept(true))
	require.Empty(t, lost())
}

// accept gives up what partition 0 lost, while the server is down, and returns its next offset.
func (r *rig) accept() (next int64) {
	require.NoError(r.t, r.w.Do(r.m, func(h host.Host, sc *host.Scope) error {
		return node.Stopped(sc, h, r.config(h), func(o node.Operator) (err error) {
			holes, _ := o.Look()
			require.Len(r.t, holes, 1)
			require.Equal(r.t, int64(holedAt), holes[0].From)
			next, err = o.Accept(sc, testTopic, 0, "somebody")
			return err
		})
	}))
	return next
}
