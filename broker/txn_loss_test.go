package broker_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

// lostEnd is what a producer does around the loss of a partition's end.
type lostEnd struct {
	name          string
	before, after func(*wire, *txnWriter) // the loss
	want          []string
	moreMarkers   int
}

func lostEnds() []lostEnd {
	complete := func(c *wire, w *txnWriter, commit bool) {
		w.end(c, commit)
		c.Idle(2 * time.Second) // until the coordinator has recorded that the marker is written
	}
	return []lostEnd{
		{
			name:   "the commit marker is lost",
			before: func(c *wire, w *txnWriter) { complete(c, w, true) }, want: []string{"first"},
		},
		{name: "the abort marker is lost", before: func(c *wire, w *txnWriter) { complete(c, w, false) }},
		{name: "the commit waits", after: func(c *wire, w *txnWriter) { w.end(c, true) }, want: []string{"first"}},
		{
			name: "the commit of a later transaction waits",
			before: func(c *wire, w *txnWriter) {
				complete(c, w, false)
				w.write(c, "second")
			},
			after: func(c *wire, w *txnWriter) { w.end(c, true) },
		},
		{
			name: "the commit of a pipelined transaction follows the lost abort",
			before: func(c *wire, w *txnWriter) {
				w.end(c, false)
				w.write(c, "second")
			},
			after: func(c *wire, w *txnWriter) { w.end(c, true) }, moreMarkers: 1,
		},
	}
}

// TestTransactionsEndAfterAnAcceptedLoss loses the end of a partition on which a transaction is open.
func TestTransactionsEndAfterAnAcceptedLoss(t *testing.T) {
	for _, x := range lostEnds() {
		t.Run(x.name, func(t *testing.T) {
			r, w := newCluster(t, 1), &txnWriter{}
			dead := r.Broker(1)
			r.do(dead, func(c *wire) {
				c.CreateTopic(wireTopic, 1)
				w = c.newTxnWriter("w")
				w.write(c, "first")
				c.Idle(20 * time.Second) // uploaded
				c.AppendValues("corrupt")
				if x.before != nil {
					x.before(c, w)
				}
				c.AppendValues("behind")
			})
			heir, st := r.LoseFromCorrupt(dead)
			isStuck := func() (stuck bool) {
				require.NoError(t, r.World.Do(heir.Machine, func(host.Host, *host.Scope) error {
					stuck = health.Evaluate(heir.Broker.HealthFacts()).Has(health.StuckTransactions)
					return nil
				}))
				return stuck
			}
			r.do(heir, func(c *wire) {
				c.Idle(5 * time.Second)
				if x.after != nil {
					x.after(c, w)
				}
				c.Idle(35 * time.Second)
			})
			require.Equal(t, x.after != nil, isStuck())
			res := r.Propose(heir, &metadatapb.AcceptLoss{
				Stream: st.ID, LeaderEpoch: st.Holes[0].LeaderEpoch, Operator: "test", NextStart: 1000, To: &heir.ID,
			})
			require.Zero(t, res.GetRefusal(), res.GetDetail())
			r.AwaitLeader(heir, 0)
			r.do(heir, func(c *wire) {
				c.Idle(6 * time.Second)
				assert.Equal(t, 1001+x.moreMarkers, c.committedOffsetAt(-1))
				assert.Equal(t, x.want, committedValues(c.Fetch(committedFetchOf(0))))
				w.BaseSequence = 1
				w.write(c, "next")
				w.end(c, true)
			})
			require.False(t, isStuck())
		})
	}
}
