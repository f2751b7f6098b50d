package txncoord

import (
	"time"

	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/broker/internal/groupcoord"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/storage"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/broker/internal/txncoord/txn"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/longtimer"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/internal/window"
	"github.com/weirmq/weir/wal/stream"
)

// Deps are the parts of the broker that a Coordinator uses.
type Deps struct {
	Supervisor *supervisor.Supervisor
	Member     *session.Member
	Storage    *storage.Storage
	Topics     *replica.Topics
	Partitions *replica.Partitions
	Groups     *groupcoord.Groups
	Admin      *admin.Admin
}

// Coordinator is the transaction coordinator of the transactional ids whose log partitions this broker leads, and the
// replica.Kind of the transaction log. A transaction is a two-phase commit. A logPart records its partitions and then
// the decision; the markerSender then writes a marker to each of those partitions. Any task may call a Coordinator. It
// has no lock of its own, because each of those parts has one.
type Coordinator struct {
	Deps
	h           host.Host
	router      coordinator.Router[*logPart]
	producerIDs session.ProducerIDs
	markers     *markerSender
	orphans     orphanSweep
	enrollCalls callLimit
	reserve     replica.ClientReserve
}

// New returns a Coordinator that Start brings up.
func New(deps Deps) *Coordinator {
	c := &Coordinator{Deps: deps, h: deps.Supervisor.Host, markers: newMarkerSender(deps)}
	c.router = coordinator.Router[*logPart]{
		Name: txn.LogTopic, Member: deps.Member, Storage: deps.Storage, Topics: deps.Topics,
	}
	c.Topics.Reserve(replica.InternalTopic{
		Name: txn.LogTopic, Partitions: 8, Kind: c,
	})
	c.orphans.c = c
	c.producerIDs.Init(deps.Member)
	c.enrollCalls.init(c.h)
	c.reserve.Init(c.h)
	return c
}

// Register makes a server respond to other brokers.
func (c *Coordinator) Register(s *rpc.Server) {
	s.Handle(c.enrollEndpoint())
	s.Handle(c.markers.endpoint())
	s.Handle(c.orphans.endpoint())
}

// Start begins the background tasks.
func (c *Coordinator) Start() {
	c.Supervisor.Go("broker.txn.route", c.markers.run)
	c.Supervisor.Go("broker.txn.clean", c.clean)
	c.Supervisor.Go("broker.txn.orphans", c.orphans.run)
}

const cleanEvery = time.Minute

// clean expires idle ids and trims the log, until sc ends.
func (c *Coordinator) clean(sc *host.Scope) error {
	for c.h.Sleep(sc, longtimer.TxnCleanup.Start(c.h, cleanEvery)) == nil {
		expiration := c.Topics.Settings().Duration(clustersettings.TransactionalIDExpiration)
		for _, p := range c.router.Open() {
			p.update(func() { p.machine.ExpireIdle(c.now(), expiration) })
		}
		c.reserve.Renew(expiration)
		c.router.TrimTo(sc, c.h, (*logPart).trimLimit)
	}
	return nil
}

func (c *Coordinator) now() txn.Now { return txn.Now{Time: c.h.Now(), Wall: c.h.Wall().UnixMilli()} }

// NewMachine implements replica.Kind.
func (c *Coordinator) NewMachine(t *replica.Topic, r *replica.Replica) replica.Machine {
	p := &logPart{
		c: c, topic: t.ID, replica: r, trimAt: r.Start, inFlight: map[string]recordsInFlight{},
		completions: map[string]*supervisor.Gate{}, deliveries: map[string]*delivery{},
		account: c.Groups.Memory().Account(coordinator.TransactionState),
	}
	windows := coordinator.Windows{Decided: window.TxnDecided, Durable: window.TxnDurable}
	p.Init(c.Supervisor, r, "broker.txn", windows, p)
	return p
}

// ForgetTopic implements replica.Kind. Transactions name topics by id, and skip the markers of deleted ones.
func (*Coordinator) ForgetTopic(*host.Scope, ...*replica.Topic) error { return nil }

// NewShadow implements replica.Kind.
func (*Coordinator) NewShadow(at int64, state []byte) (stream.Shadow, error) {
	return coordinator.NewShadow(at, state, func(snapshot []byte) (coordinator.Store, error) {
		return txn.Restore(snapshot)
	})
}
