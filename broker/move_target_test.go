package broker_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// TestAPartitionIsNotGivenToADeadBroker: nobody would serve the partition until its lease has
// run out and its WAL is recovered.
func TestAPartitionIsNotGivenToADeadBroker(t *testing.T) {
	r, l := underLoad(t, 3, 1)
	r.drive()
	from := r.owner()
	dead := r.other(from)
	third := r.other(dead)
	r.kill(dead)
	v := r.partition(wireTopic, 0)
	res := r.propose(third, &metadatapb.BeginMove{Stream: v.Stream, LeaderEpoch: v.LeaderEpoch, To: &dead.id})
	require.Zero(t, res.GetRefusal(), res.GetDetail())
	r.moved()
	require.Equal(t, third.id, r.partition(wireTopic, 0).Owner)
	l.progress(20)
	l.verify()
	require.Less(t, l.longest(), 200*time.Millisecond)
}
