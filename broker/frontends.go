package broker

import (
	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/internal/frontend"
	"github.com/weirmq/weir/broker/internal/frontend/metering"
	"github.com/weirmq/weir/broker/internal/importer"
	"github.com/weirmq/weir/broker/internal/kafka"
	"github.com/weirmq/weir/broker/internal/manager"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/zoneroute"
	"github.com/weirmq/weir/broker/messaging"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/internal/host"
)

// addFrontends creates the client layer, and the server of each protocol on it.
func (b *Broker) addFrontends(topics *replica.Topics, admins *admin.Admin) {
	cfg := &b.cfg
	control := access.New(
		access.Deps{Supervisor: b.sup, Member: b.member, Topics: topics, Admin: admins, Counters: &b.counters},
		access.Config{Authorization: cfg.Authorization, SASL: cfg.Listeners.SASL, ClientMemory: b.clients})
	b.meter = metering.New(metering.Deps{
		Supervisor: b.sup, Member: b.member, Topics: topics, Admin: admins, Forwarder: b.forwarder,
		Tenants: &control.Tenants, Every: cfg.UsageEvery,
	})
	b.gateway = frontend.NewGateway(b.sup,
		frontend.Config{
			RequestMemory: cfg.RequestMemory, ClientMemory: b.clients, Bound: cfg.Bound, Meter: b.meter,
			OpenFiles: cfg.OpenFiles, Subnets: cfg.Zones.Subnets, Rack: cfg.Rack, Transfers: b.transfers,
		},
		control, topics, &b.counters)
	control.Tenants.OnChange(b.gateway.AbortRevoked)
	b.router = b.newRouter()
	b.messaging = b.newMessaging(topics, admins)
	b.importer = importer.New(b.h, b.member, b.storage, topics)
	b.server = kafka.NewServer(b.gateway, kafka.Config{
		Listen: cfg.Listen, Slabs: cfg.Slabs, ClientMemory: b.clients, Listeners: cfg.Listeners, Telemetry: cfg.Telemetry,
	}, kafka.Backend{
		Member: b.member, Topics: topics, Partitions: b.partitions, Groups: b.groups, Router: b.router,
		Admin: admins, Transactions: b.txns, Shares: b.shares, Resetter: b.messaging,
		Import: b.importer.Serve,
		Manage: func(sc *host.Scope, c *access.Client, r []byte) []byte { return b.manager.Serve(sc, c, r) },
	}, &b.counters)
	b.manager = manager.New(manager.Deps{
		Gateway: b.gateway, Member: b.member, Topics: topics, Groups: b.groups, Forwarder: b.forwarder,
		Bus: b.messaging.Bus, Sessions: b.messaging.MQTTSessions(), QueueGroups: b.messaging.Queues.Groups,
		RemotingMembers: b.messaging.RemotingMembers, Admin: admins, Backups: b.backups,
	})
	b.frontends = append(b.frontends, b.server, b.messaging)
	if b.router != nil {
		b.frontends = append(b.frontends, b.router)
	}
}

func (b *Broker) newMessaging(topics *replica.Topics, admins *admin.Admin) *messaging.Service {
	const checksPerSweep = 4 // each sweep may write metadata and search logs by time
	cfg := &b.cfg
	return messaging.New(messaging.Deps{
		Supervisor: b.sup, Reconciler: b.reconciler, Member: b.member, Storage: b.storage, Topics: topics,
		Partitions: b.partitions, Admin: admins, Forwarder: b.forwarder, Groups: b.groups, QueueState: b.delivery.Queues(),
		Gateway: b.gateway, Memory: b.clients, Counters: &b.counters.Queues, WithinGroupLimit: b.withinGroupLimit,
		Health: b.HealthFacts,
	}, messaging.Config{
		Listeners:   cfg.Listeners,
		QueueMemory: cfg.ClientMemory.Size(cfg.Slabs) / 2,
		SweepEvery:  checksPerSweep * cfg.Collect.Every,
	})
}

// withinGroupLimit counts RocketMQ's consumer groups against the same limit as Kafka's.
func (b *Broker) withinGroupLimit(group string, create func() error) error {
	owner := b.gateway.Access.Tenants.Table().Find(tenant.Of(group).Name())
	return kafka.WithinGroupLimit(b.server, owner, group, create)
}

// newRouter returns nil without zone routing.
func (b *Broker) newRouter() *zoneroute.Router {
	cfg := &b.cfg
	if !cfg.Zones.Routing.Enabled {
		return nil
	}
	return zoneroute.New(zoneroute.Deps{
		Gateway: b.gateway, Member: b.member, Store: b.store, Counters: &b.counters.Routing, Zone: cfg.Rack,
		Listeners: cfg.Listeners, Memory: b.clients.Share(clientmem.Tunnels, cfg.ClientMemory.Size(cfg.Slabs)/2),
		WALBudget: b.walBudget,
	}, cfg.Zones.Routing)
}

// Listen binds every listener or none, and stores nothing. Start does that if the caller has not. Discard closes them.
func (b *Broker) Listen() error {
	if b.listens {
		return nil
	}
	for _, f := range b.frontends {
		if err := f.Listen(); err != nil {
			b.gateway.Close()
			return err
		}
	}
	b.listens = true
	return nil
}

// SuspendClients ends every client connection within about a second, and refuses new ones until ResumeClients, so that
// clients use other brokers. Requests in progress keep an unknown outcome. It logs the reason, does not block, and may
// be repeated. Call it after Start.
func (b *Broker) SuspendClients(reason string) { b.gateway.Suspend(reason) }

// ResumeClients accepts clients again after SuspendClients. It does not block, and may be repeated.
func (b *Broker) ResumeClients() { b.gateway.Resume() }

// ShedClients stops accepting the clients of all protocols but Kafka, and ends their connections gradually, by until at
// the latest. It may run beside Drain, and must end before Stop.
func (b *Broker) ShedClients(sc *host.Scope, until host.Time) { b.gateway.Shed(sc, until) }

// Endpoints returns the bound listeners of all protocols, Kafka's first. Call it after Start.
func (b *Broker) Endpoints() []Endpoint { return b.gateway.Endpoints() }

// HeldBack reports for each protocol how many clients are held back, and why. Call it after Start.
func (b *Broker) HeldBack() []*HeldBack { return b.gateway.HeldBack() }

func (b *Broker) watchWALBudget(sc *host.Scope) error {
	b.gateway.WatchWALBudget(sc, b.Log().Stats, b.cfg.WALPutPrice)
	return nil
}

// PutPrice is what the store of an object WAL charges. The zero value stands for S3 in us-east-1.
type PutPrice = frontend.PutPrice
