package messaging

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/grpcwire/simgrpc"
	"github.com/weirmq/weir/internal/httpwire/simhttp"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/messaging/interop"
	"github.com/weirmq/weir/sim/messaging/queueclient"
	"github.com/weirmq/weir/sim/workload"
)

// In this workload, clients write and read one topic over Kafka, its share groups, MQTT, AMQP, SQS, MNS and RocketMQ,
// with properties, signatures and logins. Transactions, codecs, compaction, retention, DeleteRecords, new partitions,
// ACLs, quotas and tenants apply to that topic.
//
// Each reader must get the body, key, headers and properties that the manual promises, and nothing that is aborted,
// denied or another tenant's. After the faults, every protocol must write, and every kind of consumer must have every
// message that was not removed, except for an MQTT session that the removal may have ended. With ACLs, a dead letter
// must then wait for as long as a Deny covers its target.

// The roles and operations of package interop. They are stored in plans, and Pick decides their details.
const (
	roleInteropWriter   workload.Role = "interop-writer"
	roleInteropReader   workload.Role = "interop-reader"
	roleInteropOperator workload.Role = "interop-operator"
	roleInteropRemoting workload.Role = "interop-remoting"

	opInteropWrite    workload.OpKind = "interop-write"
	opInteropRead     workload.OpKind = "interop-read"
	opInteropOperate  workload.OpKind = "interop-operate"
	opInteropRemoting workload.OpKind = "interop-use-remoting"
)

const oracleInterop = "online:Interop"

// wakeUpsChecked is how many kinds of waiting reader a run tries.
const wakeUpsChecked = 2

var interopRoles = []workload.Role{roleInteropWriter, roleInteropReader, roleInteropOperator, roleInteropRemoting}

func interopFeature() workload.Feature {
	ops := []workload.OpKind{opInteropWrite, opInteropRead, opInteropOperate, opInteropRemoting} // by role
	return workload.Feature{
		Name: "interop", Roles: interopRoles, Ops: ops, Topics: interop.Topics(), Transcribed: true,
		Work: []string{
			interop.WorkCrossed, interop.WorkAborted, interop.WorkCompressed, interop.WorkWakeUps, interop.WorkPulled,
		},
		DrawClients: drawInteropClients, Start: newInteropRun,
		DrawOp: func(rng *rand.Rand, c *workload.Client) workload.Op {
			return workload.Op{Kind: ops[slices.Index(interopRoles, c.Role)], Patience: c.DrawPatience(rng), Pick: rng.Uint64()}
		},
	}
}

// drawInteropClients gives every client the same Pick, so that any of them can stand for the settings.
func drawInteropClients(rng *rand.Rand, _ *workload.Settings) (clients []workload.Client) {
	if rng.IntN(4) == 0 {
		return nil
	}
	settings := rng.Uint64()
	add := func(role workload.Role, think time.Duration, ids ...int32) {
		for _, id := range ids {
			clients = append(clients, workload.Client{
				ID: id, Role: role, Machine: workload.CoreClients, Think: think, Pick: settings,
			})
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
func interopSettings(s *workload.Settings) *interop.Settings {
	clients := s.ClientsIn(interopRoles...)
	if len(clients) == 0 {
		return nil
	}
	return new(interop.Draw(clients[0].Choices(), s.Has(mqttRoles...)))
}

// serveInterop adds the listeners that the other features have not, and the ACLs that its logins need.
func serveInterop(s *workload.Settings, cfg *node.Config) {
	settings := interopSettings(s)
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
	queueWorld
	run     *interop.Run
	clients map[int32]*interop.Client
}

func newInteropRun(env workload.Env) workload.FeatureRun {
	r := &interopRun{queueWorld: queueWorld{env}, clients: map[int32]*interop.Client{}}
	r.run = interop.NewRun(r, *interopSettings(env.Settings()))
	return r
}

func (r *interopRun) Do(a *workload.KafkaClient, op *workload.Op) {
	if r.clients[a.ID] == nil {
		r.clients[a.ID] = r.run.NewClient(int(a.ID))
	}
	k := r.clients[a.ID]
	k.Begin(queueTask(a, op.Choices()), interopKafka{a})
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
	return r.env.Eventually(what, func(a *workload.KafkaClient) error {
		attempt++
		k := r.run.NewClient(int(attempt))
		defer k.Close()
		k.Begin(queueTask(a, workload.Stream(r.env.Seed(), what, attempt)), interopKafka{a})
		return step(interop.Finisher{Client: k})
	})
}

func (r *interopRun) Settle() error {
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
		step := func(k interop.Finisher) error { return k.RequireWakeUp(int(r.env.Seed()%1000)*wakeUpsChecked + i) }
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

func (r *interopRun) ReadBack() error {
	if !r.run.Ready() {
		return nil
	}
	return r.eventually("read the shared topic", interop.Finisher.ReadBack)
}

func (r *interopRun) Wall() time.Time { return r.env.World().Wall().Add(r.env.WallOffset()) }

func (*interopRun) Compress(batch []byte, codec int8) []byte { return workload.Compress(batch, codec) }

func (r *interopRun) Note(client int, text string) { r.env.Note(client, text) }

func (r *interopRun) Violated(format string, args ...any) { r.env.Fail(oracleInterop, format, args...) }

// interopKafka implements interop.Kafka.
type interopKafka struct{ *workload.KafkaClient }

func (k interopKafka) Ask(req kmsg.Request) kmsg.Response {
	resp, _ := k.Send(req) // nil says enough
	return resp
}

func (k interopKafka) AskLeader(topic string, partition int32, req kmsg.Request) kmsg.Response {
	resp, _ := k.SendToLeader(check.Partition{Topic: topic, Index: partition}, req) // nil says enough
	return resp
}

func (k interopKafka) AskCoordinator(req *kmsg.ShareGroupHeartbeatRequest) bool {
	return k.ShareHeartbeat(req)
}
