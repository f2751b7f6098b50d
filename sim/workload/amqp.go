package workload

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/messaging/queueclient"
)

// Up to a third of the seeds have AMQP clients. They publish with confirms or in transactions, which they may roll
// back, to one queue or through bound exchanges to two. Consumers acknowledge several messages at once, requeue, reject
// to a dead-letter exchange, and close, fail or drop their channels. Clients also bind exclusive queues and publish to
// them through another broker.
//
// The checks of queues.go apply. In addition, every copy must be durable at its confirm, a redelivery must be flagged,
// and a new binding must route on every broker. After the faults, the queues must drain and no exclusive queue may be
// left. A light user must then be admitted while a greedy one fills the client memory.

// The roles of the AMQP workload, whose clients are in package queueclient.
const (
	RoleAMQPGuest     Role = "amqp-guest" // is only in saved plans
	RoleAMQPPublisher Role = "amqp-publisher"
	RoleAMQPConsumer  Role = "amqp-consumer"
	RoleAMQPKeeper    Role = "amqp-keeper"
)

// The operations of the AMQP workload. They are stored in plans, and Pick decides their details.
const (
	OpAMQPVisit     OpKind = "amqp-visit" // is only in saved plans, and runs as OpAMQPConsume
	OpAMQPPublish   OpKind = "amqp-publish"
	OpAMQPConsume   OpKind = "amqp-consume"
	OpAMQPExclusive OpKind = "amqp-exclusive" // declares an exclusive queue, and publishes to it through another broker
	OpAMQPKeep      OpKind = "amqp-keep"      // holds messages for as long as its channel lasts
	OpAMQPBurst     OpKind = "amqp-burst"     // publishes to idle workers
)

func amqpFeature() *feature {
	return &feature{
		name:  "amqp",
		roles: []Role{RoleAMQPPublisher, RoleAMQPConsumer, RoleAMQPKeeper, RoleAMQPGuest},
		ops:   []OpKind{OpAMQPPublish, OpAMQPConsume, OpAMQPExclusive, OpAMQPKeep, OpAMQPBurst, OpAMQPVisit},
		work: []string{
			queueclient.WorkAMQPFannedOut, queueclient.WorkAMQPMultiple, queueclient.WorkAMQPCommitted,
			queueclient.WorkAMQPExclusive, queueclient.WorkAMQPKept, queueclient.WorkAMQPInOrder, queueclient.WorkAMQPDealt,
			queueclient.WorkAMQPCrowded, queueclient.WorkAMQPChannels, queueclient.WorkAMQPPipeline,
		},

		drawClients: drawAMQPClients, drawOp: (*drawer).amqpOp, start: newAMQPRun,
	}
}

func drawAMQPClients(rng *rand.Rand, _ *Settings) (clients []Client) {
	if rng.IntN(3) > 0 {
		return nil
	}
	for i, role := range []Role{RoleAMQPPublisher, RoleAMQPPublisher, RoleAMQPConsumer, RoleAMQPConsumer} {
		clients = append(clients, Client{
			ID: 141 + int32(i), Role: role, Machine: coreClients, Think: 350 * time.Millisecond, Hasty: rng.IntN(4) / 3,
		})
	}
	return append(clients, Client{ID: 145, Role: RoleAMQPKeeper, Machine: coreClients, Think: 400 * time.Millisecond})
}

func (d *drawer) amqpOp() Op {
	op := Op{Kind: OpAMQPConsume, Patience: d.patience(), Pick: d.rng.Uint64()}
	switch {
	case d.c.Role == RoleAMQPKeeper:
		op.Kind, op.Patience = OpAMQPKeep, requestTimeout
	case d.c.Role == RoleAMQPPublisher && d.rng.IntN(12) == 0:
		op.Kind = OpAMQPBurst
	case d.c.Role == RoleAMQPPublisher:
		op.Kind = pick(d.rng, OpAMQPPublish, OpAMQPPublish, OpAMQPPublish, OpAMQPExclusive)
	}
	return op
}

func (s *Settings) hasAMQP() bool {
	return len(s.clientsIn(RoleAMQPPublisher, RoleAMQPConsumer, RoleAMQPKeeper, RoleAMQPGuest)) > 0
}

// AMQPTopics returns the topics whose partitions a cluster run moves for its AMQP clients, if it has any.
func (s *Settings) AMQPTopics() []string {
	if !s.hasAMQP() {
		return nil
	}
	return []string{
		queueclient.AMQPWork, queueclient.AMQPRetried, queueclient.AMQPDead, queueclient.AMQPKept, queueclient.AMQPOrdered,
	}
}

// serveAMQP adds the listener, if the run has AMQP clients.
func (s *Settings) serveAMQP(cfg *node.Config) {
	if s.hasAMQP() {
		cfg.Listeners.AMQP = []broker.Listener{{Listen: ":" + queueclient.AMQPPort}}
		cfg.ClientMemory = queueclient.ClientMemory
	}
}

// amqpRun connects the AMQP clients with the run. They have a history of their own, for the checker of queues.
type amqpRun struct {
	world   queueRun
	clients map[int32]*queueclient.AMQPClient
	keeper  *queueclient.Keeper
}

func newAMQPRun(c *Crowd) featureRun {
	r := &amqpRun{world: queueRun{c: c}, clients: map[int32]*queueclient.AMQPClient{}}
	r.world.queues = queueclient.NewAMQPRun(&r.world)
	r.keeper = r.world.queues.NewKeeper(0)
	r.keeper.Restarted = r.restarted
	return r
}

func (r *amqpRun) restarted(addr string, since int64) bool {
	return int64(r.world.c.boots[machineOf(addr)]) > since
}

func (r *amqpRun) client(a *actor, sc *host.Scope, rng *rand.Rand) *queueclient.AMQPClient {
	if r.clients[a.id] == nil {
		r.clients[a.id] = r.world.queues.NewAMQPClient(int(a.id))
		a.c.history.Features.AMQP = r.world.queues.History()
	}
	k := r.clients[a.id]
	k.Task = queueTask(a, sc, rng)
	return k
}

func (r *amqpRun) do(a *actor, sc *host.Scope, op *Op) {
	k := r.client(a, sc, op.choices())
	switch op.Kind {
	case OpAMQPPublish:
		k.Publish()
		k.Rand = stream(op.Pick, "amqp-unconfirmed", a.id)
		if k.Rand.IntN(3) == 0 {
			k.PublishUnconfirmed()
		}
	case OpAMQPConsume, OpAMQPVisit:
		k.Consume()
	case OpAMQPExclusive:
		k.UseExclusive()
	case OpAMQPBurst:
		_ = k.ShareBurst() // only after healing must it succeed
	case OpAMQPKeep:
		r.keeper.Task = k.Task
		r.keeper.Keep()
	}
}

// eventually repeats a step of a patient client until it succeeds.
func (r *amqpRun) eventually(what string, step func(*queueclient.AMQPClient) error) error {
	c := r.world.c
	return c.eventually(what, func(a *actor, sc *host.Scope) error {
		k := r.client(a, sc, stream(c.plan.Seed, what, int32(a.seq)))
		defer k.Close()
		return step(k)
	})
}

// settle leaves the connections of the other clients to their heartbeats.
func (r *amqpRun) settle() error {
	c := r.world.c
	if err := r.eventually("drain the AMQP queues", (*queueclient.AMQPClient).Drain); err != nil {
		return err
	}
	if err := r.eventually("share a burst among idle workers", (*queueclient.AMQPClient).ShareBurst); err != nil {
		return err
	}
	if err := r.eventually("serve a light user beside a greedy one", (*queueclient.AMQPClient).Crowd); err != nil {
		return err
	}
	return c.eventually("delete the exclusive queues", requireNoExclusiveQueue)
}

// requireNoExclusiveQueue asks over Kafka, because a broker deletes an orphaned queue that an AMQP client names.
func requireNoExclusiveQueue(a *actor, sc *host.Scope) error {
	resp, err := a.wire.do(sc, &kmsg.MetadataRequest{Version: 10})
	if err != nil {
		return err
	}
	for _, t := range resp.(*kmsg.MetadataResponse).Topics {
		if queueclient.IsExclusive(*t.Topic) {
			return fmt.Errorf("%s has outlived its connection", *t.Topic)
		}
	}
	return nil
}

func (r *amqpRun) readBack() error {
	err := r.eventually("look into the AMQP queues", (*queueclient.AMQPClient).ReadBack)
	if err != nil {
		return err
	}
	return r.eventually("hold AMQP messages", func(k *queueclient.AMQPClient) error {
		r.keeper.Task = k.Task
		return r.keeper.Resume()
	})
}
