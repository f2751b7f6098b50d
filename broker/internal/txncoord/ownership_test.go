package txncoord

import (
	"fmt"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/broker/internal/groupcoord"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/testrig/corerig"
	"github.com/weirmq/weir/broker/internal/txncoord/txn"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

const transactionalID = "payments"

// newCoordinator starts a broker with a coordinator, which has no log yet.
func newCoordinator(b *corerig.Broker) *Coordinator {
	memory := coordinator.NewMemory(b.Memory.Share(clientmem.Coordinators, 0))
	c := New(Deps{
		Supervisor: b.Supervisor, Member: b.Member, Storage: b.Storage, Topics: b.Topics, Partitions: b.Partitions,
		Groups: groupcoord.NewGroups(b.Supervisor, b.Member, b.Storage, b.Topics, memory), Admin: b.Admin,
	})
	b.Start()
	c.Start()
	return c
}

func startProducer(b *corerig.Broker) (*Coordinator, txn.Producer) {
	c := newCoordinator(b)
	b.CreateInternalTopic(txn.LogTopic)
	producer, err := c.InitProducer(b.Scope, nil, transactionalID, txn.NoProducer, 60_000)
	require.NoError(b.T, err)
	return c, producer
}

func errorOf[T any](_ T, err error) error { return err }

// The refusals that write no record are fatal to a producer, and false if it has gone on at the next coordinator.
func TestAStaleTransactionCoordinatorRefuses(t *testing.T) {
	corerig.CheckQueries(t, func(b *corerig.Broker) []corerig.Query {
		c, producer := startProducer(b)
		commitAs := func(p txn.Producer) func() error {
			return func() error { return errorOf(c.End(b.Scope, transactionalID, p, true, false)) }
		}
		notCoordinator := coordinator.ErrNotCoordinator
		return []corerig.Query{
			{
				Name: "commit without a transaction", Ask: commitAs(producer),
				Answer: txn.ErrState, Refusal: notCoordinator, Linearizable: true,
			},
			{
				Name: "commit of a later epoch", Ask: commitAs(txn.Producer{ID: producer.ID, Epoch: producer.Epoch + 1}),
				Answer: txn.ErrFenced, Refusal: notCoordinator, Linearizable: true,
			},
			{Name: "describe", Ask: func() error { return errorOf(c.Describe(transactionalID)) }, Refusal: notCoordinator},
			{Name: "list", Ask: func() error { return errorOf(c.List()) }, Refusal: coordinator.ErrNotAvailable},
		}
	})
}

// Another broker has enrolled a partition of a topic that the coordinator has not heard of. If the coordinator took the
// topic for deleted, it would skip the marker, and the partition's last stable offset would never advance.
func TestAMarkerReachesATopicThatIsNewerThanTheMetadata(t *testing.T) {
	corerig.Run(t, "marker", corerig.VolumeWAL, func(r *corerig.Rig) {
		b := r.NewBroker()
		c, producer := startProducer(b)
		topic := uuid.UUID{7}
		r.Controllers.Unreachable = true
		r.Controllers.CommitUnseen(&metadatapb.CreateTopic{
			Name: corerig.Topic, Id: topic[:], Nonce: topic[:], Owners: []int32{b.Member.NodeID},
		})
		_, errs := c.EnrollLocal(r.Scope, Enrollment{
			ID: transactionalID, Producer: producer, Add: true, Partitions: []txn.Partition{{Topic: topic}},
		})
		require.NoError(r.T, errs[0])
		require.NoError(r.T, errorOf(c.End(r.Scope, transactionalID, producer, true, false)))
		status := func() txn.Status {
			entry, err := c.Describe(transactionalID)
			require.NoError(r.T, err)
			return entry.Status
		}
		r.Sleep(time.Second)
		require.Equal(r.T, txn.PrepareCommit, status())

		r.Controllers.Unreachable = false
		r.Await("the transaction is complete", func() bool { return status() == txn.CompleteCommit })
		assert.EqualValues(r.T, 1, b.AwaitPartition().Stream.DurableEnd(), "the partition has the marker")
	})
}

// Without the transaction log no producer exists, which is fatal to the one that asks. A broker that cannot catch up
// must not conclude that from its metadata.
func TestABrokerThatIsBehindDoesNotRejectAProducer(t *testing.T) {
	corerig.Run(t, "enrollment", corerig.VolumeWAL, func(r *corerig.Rig) {
		b := r.NewBroker()
		c := newCoordinator(b)
		b.CreateTopic()
		enroll := func() error {
			list := []replica.Enrollment{{TransactionalID: transactionalID, Topic: corerig.Topic}}
			_, errs := c.Enroll(r.Scope, r.Host.Now().Add(time.Minute), list)
			return errs[0]
		}
		askForOrphans := func() error { return errorOf(c.orphans.ask(r.Scope, []markerWrite{{}})) }
		assert.ErrorIs(r.T, enroll(), txn.ErrProducerID)
		assert.NoError(r.T, askForOrphans())

		r.Controllers.Unreachable = true
		assert.ErrorIs(r.T, enroll(), coordinator.ErrNotAvailable)
		assert.Error(r.T, askForOrphans(), "its transactions would be aborted as orphans")
	})
}

func TestATimeoutLimitThatWasJustRaisedCounts(t *testing.T) {
	corerig.Run(t, "limit", corerig.VolumeWAL, func(r *corerig.Rig) {
		const hourMs = 3_600_000
		c, _ := startProducer(r.NewBroker())
		initProducer := func() error { return errorOf(c.InitProducer(r.Scope, nil, "slow", txn.NoProducer, hourMs)) }
		assert.ErrorIs(r.T, initProducer(), txn.ErrTimeoutRange)
		raised := clustersettings.Dynamic{{Key: "transaction.max.timeout.ms", Value: fmt.Sprint(hourMs)}}
		r.Controllers.CommitUnseen(&metadatapb.AlterEntities{Entities: []*metadatapb.Entity{raised.Entity()}})
		assert.NoError(r.T, initProducer())
	})
}

func TestAFailedEnrollmentReturnsItsSlot(t *testing.T) {
	corerig.Run(t, "enrollment", corerig.VolumeWAL, func(r *corerig.Rig) {
		const unknownBroker = 9
		c := newCoordinator(r.NewBroker())
		_, errs := c.enrollAt(r.Scope, unknownBroker, Enrollment{ID: transactionalID, Partitions: []txn.Partition{{}}})
		assert.ErrorIs(r.T, errs[0], coordinator.ErrNotAvailable)
		assert.True(r.T, c.enrollCalls.of(unknownBroker).TryAcquire(enrollCallsMax))
	})
}
