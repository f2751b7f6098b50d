package broker_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/wal/objectwal"
)

// These tests play counterexamples of the models (sim/check/model) against real brokers. The planted bugs that switch
// the rules off are in docs/internals/protocol.md.

// gated is a store that holds up the puts of a WAL of objects from one sequence on.
type gated struct {
	objectstore.Store
	h    host.Host
	from *uint64
}

func (g gated) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	for {
		if _, sequence, ours := objectwal.ParseKey(key); !ours || sequence < *g.from {
			return g.Store.PutIfAbsent(sc, key, body)
		}
		if err := g.h.Sleep(sc, time.Millisecond); err != nil {
			return err
		}
	}
}

// TestAWalkBeginsAtTheTrimOfAfterTheFence plays objectwal/after-fence. Three puts are under way at once. They land one
// by one: what the first two carry is acknowledged, committed, and their keys are deleted; what the last one carries is
// acknowledged, and the writer dies. A walk from the trim of before finds nothing where it begins, and ends there: the
// one object that is left was sealed before anything of this was durable, and so tells nothing of it.
func TestAWalkBeginsAtTheTrimOfAfterTheFence(t *testing.T) {
	const uploads, n = 100 * time.Millisecond, 3
	r := newCluster(t, 0)
	writer, from := r.Add(), uint64(1) // sequence 0 has the partition's state
	writer.Configure = func(h host.Host, c *broker.Config, s objectstore.Store) objectstore.Store {
		c.ObjectWAL, c.WALLinger, c.Stream.UploadAge = true, time.Millisecond, uploads
		return gated{s, h, &from}
	}
	r.Start(writer)
	r.AwaitServing(writer)
	r.do(writer, func(c *wire) { c.CreateTopic(wireTopic, 1) })
	r.AwaitLeader(writer, 0)
	id := r.WALOf(writer).ID
	r.do(writer, func(c *wire) {
		var under [n]*wire
		for i := range under {
			under[i] = c.another()
			under[i].Send(produceOf(batchOf(batch.Plain(), fmt.Sprint("v", i))))
			c.Must(c.Host.Sleep(c.Scope, 20*time.Millisecond)) // each in an object of its own
		}
		for i, x := range under {
			from++
			got, err := x.Receive()
			c.Must(err)
			c.Expect(got.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode == 0, "batch %d is acknowledged", i)
			if i < n-1 {
				c.Must(c.Host.Sleep(c.Scope, 3*uploads))
			}
		}
	})
	r.Kill(writer)
	for sequence, there := range []bool{false, false, true, true} { // a commit carries the trim of the one before
		_, ok := r.World.Object(objectwal.Key(id, uint64(sequence)))
		require.Equal(t, there, ok, "sequence %d", sequence)
	}
	heir := r.Add()
	r.Start(heir)
	r.AwaitServing(heir)
	r.orphaned(id)
	r.assign(id, heir)
	r.Until(time.Minute, "it is recovered", func() bool { return r.released(id) || r.Partition(wireTopic, 0).Holed })
	require.False(t, r.Partition(wireTopic, 0).Holed, "an acknowledged record was not found")
	r.holds(r.AwaitAnyLeader(), n)
}

// TestWhoComesBackDoesNotWriteWhatAnotherRecovers plays holder/registered. A broker dies before anything was appended,
// and another scans its ring. Before that one has sealed what it found, the first is started again and asked to append.
func TestWhoComesBackDoesNotWriteWhatAnotherRecovers(t *testing.T) {
	r := newCluster(t, 2)
	dead, heir := r.Broker(1), r.Broker(2)
	w := r.dies(dead, 0)
	scanned := false
	r.onCall = func(c sim.Call) { // a scan ends with a sync of what it read
		own := c.Machine == heir.Machine.Name() && strings.HasSuffix(c.Target, "ring-"+w.ID.String())
		scanned = scanned || own && c.Op == sim.OpSync
	}
	r.assign(w.ID, heir)
	r.Until(time.Minute, "the ring is scanned", func() bool { return scanned })
	const pause = clusterLease / 2
	heir.Machine.Pause(pause)
	resumes := r.World.Now() + host.Time(pause)
	r.Start(dead)
	r.AwaitServing(dead)
	acked := int64(0)
	r.do(dead, func(c *wire) {
		for ; r.World.Now() < resumes-host.Time(pause/4) && acked == 0; c.Must(c.Host.Sleep(c.Scope, 10*time.Millisecond)) {
			if c.Produce(produceOf(batchOf(batch.Plain(), "v0"))).ErrorCode == 0 {
				acked++
			}
		}
	})
	require.Less(t, r.World.Now(), resumes)
	require.Equal(t, int64(metadata.Open), r.Partition(wireTopic, 0).End, "nothing is sealed yet")
	r.do(r.AwaitAnyLeader(), func(c *wire) {
		end := c.EndOf(0, -1).Offset
		c.Expect(end == acked, "%d records were acknowledged, and the next owner has %d", acked, end)
	})
}
