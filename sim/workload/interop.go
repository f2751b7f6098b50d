package workload

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/grpcwire/simgrpc"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/httpwire/simhttp"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/messaging/interop"
	"github.com/weirmq/weir/sim/messaging/queueclient"
)

// In this workload, clients write and read one topic over Kafka, its share groups, MQTT, AMQP, SQS, MNS and RocketMQ,
// with properties, signatures and logins. Transactions, codecs, compaction, retention, DeleteRecords, new partitions,
// ACLs, quotas and tenants apply to that topic.
//
// Each reader must get the body, key, headers and properties that the manual promises, and nothing that is aborted,
// denied or another tenant's. After the faults, every protocol must write, and every kind of consumer must have every
// message that was not removed. With ACLs, a dead letter must then wait for as long as a Deny covers its target.

// The roles and operations of package interop. They are stored in plans, and Pick decides their details.
const (
	roleInteropWriter   Role = "interop-writer"
	roleInteropReader   Role = "interop-reader"
	roleInteropOperator Role = "interop-operator"
	roleInteropRemoting Role = "interop-remoting"

	opInteropWrite    OpKind = "interop-write"
	opInteropRead     OpKind = "interop-read"
	opInteropOperate  OpKind = "interop-operate"
	opInteropRemoting OpKind = "interop-use-remoting"
)

const oracleInterop = "online:Interop"

// wakeUpsChecked is how many kinds of waiting reader a run tries.
const wakeUpsChecked = 2

var interopRoles = []Role{roleInteropWriter, roleInteropReader, roleInteropOperator, roleInteropRemoting}

func interopFeature() *feature {
	ops := []OpKind{opInteropWrite, opInteropRead, opInteropOperate, opInteropRemoting} // by role
	return &feature{
		name: "interop", roles: interopRoles, ops: ops, topics: interop.Topics(), transcribed: true,
		work: []string{
			interop.WorkCrossed, interop.WorkAborted, interop.WorkCompressed, interop.WorkWakeUps, interop.WorkPulled,
		},
		drawClients: drawInteropClients, start: newInteropRun,
		drawOp: func(d *drawer) Op {
			return Op{Kind: ops[slices.Index(interopRoles, d.c.Role)], Patience: d.patience(), Pick: d.rng.Uint64()}
		},
	}
}

// drawInteropClients prefers the runs without access control, where it can have users of its own. It gives every client
// the same Pick, so that any of them can stand for the settings.
func drawInteropClients(rng *rand.Rand, s *Settings) (clients []Client) {
	_, accessTaken := s.securityFlags()
	if n := rng.IntN(4); n == 0 || n < 3 && accessTaken {
		return nil
	}
	settings := rng.Uint64()
	add := func(role Role, think time.Duration, ids ...int32) {
		for _, id := range ids {
			clients = append(clients, Client{ID: id, Role: role, Machine: coreClients, Think: think, Pick: settings})
		}
	}
	add(roleInteropWriter, 500*time.Millisecond, 181, 182)
	add(roleInteropReader, 500*time.Millisecond, 183, 184)
	add(roleInteropOperator, time.Second, 185)
	add(roleInteropRemoting, 300*time.Millisecond, 186, 187)
	clients[0].Hasty = rng.IntN(2)
	return clients
}

// interopSettings returns nil if the run does not have the feature.
func (s *Settings) interopSettings() *interop.Settings {
	clients := s.clientsIn(interopRoles...)
	if len(clients) == 0 {
		return nil
	}
	_, accessTaken := s.securityFlags()
	return new(interop.Draw(clients[0].choices(), accessTaken, withFeature(mqttFeature())(s)))
}

// serveInterop adds the listeners that the other features have not, and the ACLs that its logins need.
func (s *Settings) serveInterop(cfg *node.Config) {
	settings := s.interopSettings()
	if settings == nil {
		return
	}
	l := &cfg.Listeners
	l.HTTP, l.GRPC = simhttp.Framing{}, simgrpc.Transport{}
	add := func(listeners *[]broker.Listener, port string) { addListener(listeners, port, settings.NeedsLogin()) }
	add(&l.SQS, queueclient.SQSPort)
	add(&l.MNS, queueclient.MNSPort)
	add(&l.RocketMQ, queueclient.RocketMQPort)
	add(&l.Remoting, queueclient.RemotingPort)
	add(&l.AMQP, queueclient.AMQPPort)
	if settings.HasMQTT() {
		add(&l.MQTT, interop.MQTTPort)
	}
	if settings.NeedsLogin() {
		requireACLs(cfg)
	}
}

// interopRun connects the clients of package interop with the run. It is their interop.World.
type interopRun struct {
	*queueRun
	run     *interop.Run
	clients map[int32]*interop.Client
}

func newInteropRun(c *Crowd) featureRun {
	r := &interopRun{queueRun: &queueRun{c: c}, clients: map[int32]*interop.Client{}}
	r.run = interop.NewRun(r, *c.settings.interopSettings())
	return r
}

func (r *interopRun) do(a *actor, sc *host.Scope, op *Op) {
	if r.clients[a.id] == nil {
		r.clients[a.id] = r.run.NewClient(int(a.id))
	}
	k := r.clients[a.id]
	k.Begin(queueTask(a, sc, op.choices()), interopKafka{a, sc})
	switch op.Kind {
	case opInteropWrite:
		k.Write()
	case opInteropRead:
		k.Read()
	case opInteropOperate:
		k.Operate()
	case opInteropRemoting:
		interop.UseRemoting(k)
	}
}

// eventually repeats a step until it succeeds, each time with a client that begins at other brokers.
func (r *interopRun) eventually(what string, step func(interop.Finisher) error) error {
	attempt := int32(0)
	return r.c.eventually(what, func(a *actor, sc *host.Scope) error {
		attempt++
		k := r.run.NewClient(int(attempt))
		defer k.Close()
		k.Begin(queueTask(a, sc, stream(r.c.plan.Seed, what, attempt)), interopKafka{a, sc})
		return step(interop.Finisher{Client: k})
	})
}

func (r *interopRun) settle() error {
	if err := r.eventually("finish the changes to the shared topic", interop.Finisher.Heal); err != nil {
		return err
	}
	if err := r.eventually("write over every protocol", interop.Finisher.WriteLast); err != nil {
		return err
	}
	// A long backlog would use up the time of the next step, and leave its AMQP connection without heartbeats.
	if err := r.eventually("read the backlog over every protocol", interop.Finisher.Drain); err != nil {
		return err
	}
	for i := range wakeUpsChecked {
		step := func(k interop.Finisher) error { return k.RequireWakeUp(int(r.c.plan.Seed%1000)*wakeUpsChecked + i) }
		if err := r.eventually("wake a reader that waits", step); err != nil {
			return err
		}
	}
	if err := r.eventually("drain the remoting group", interop.Finisher.DrainRemoting); err != nil {
		return err
	}
	if err := r.eventually("read over every protocol", interop.Finisher.Drain); err != nil {
		return err
	}
	if err := r.eventually("move a dead letter through two queues", interop.Finisher.RequireSecondHopWaits); err != nil {
		return err
	}
	return r.eventually("move a dead letter once its queue is no longer denied", interop.Finisher.RequireDeniedRouteWaits)
}

func (r *interopRun) readBack() error {
	if !r.run.Ready() {
		return nil
	}
	return r.eventually("read the shared topic", interop.Finisher.ReadBack)
}

func (r *interopRun) Wall() time.Time { return r.c.w.Wall().Add(r.c.wallOffset) }

func (*interopRun) Compress(batch []byte, codec int8) []byte { return compress(batch, codec) }

func (r *interopRun) Note(client int, text string) {
	r.c.transcript.note(fmt.Sprint("sim-", client), text)
}

func (r *interopRun) Violated(format string, args ...any) { r.c.fail(oracleInterop, format, args...) }

// interopKafka implements interop.Kafka.
type interopKafka struct {
	a  *actor
	sc *host.Scope
}

func (k interopKafka) Ask(req kmsg.Request) kmsg.Response {
	resp, _ := k.a.wire.do(k.sc, req) // nil says enough
	return resp
}

func (k interopKafka) AskLeader(topic string, partition int32, req kmsg.Request) kmsg.Response {
	return k.Ask(&routedRequest{req, destination{partition: check.Partition{Topic: topic, Index: partition}}, nil})
}

func (k interopKafka) AskCoordinator(req *kmsg.ShareGroupHeartbeatRequest) bool {
	code := func(resp *kmsg.ShareGroupHeartbeatResponse) int16 { return resp.ErrorCode }
	_, x := callAt(k.a, k.sc, destination{group: req.GroupID}, req, code, 1)
	return k.a.succeeded(x)
}

func (k interopKafka) Call(req kmsg.Request, retries int, allowed ...int16) kmsg.Response {
	x := k.a.call(k.sc, req, retries)
	if !k.a.succeeded(x, append(allowed, fatalCodes...)...) {
		return nil
	}
	return x.resp
}
