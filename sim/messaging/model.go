package messaging

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/httpwire/simhttp"
	"github.com/weirmq/weir/sim/internal/faultlog"
	"github.com/weirmq/weir/sim/messaging/model"
	"github.com/weirmq/weir/sim/messaging/modelclient"
	"github.com/weirmq/weir/sim/messaging/msgcheck"
	"github.com/weirmq/weir/sim/messaging/queueclient"
	"github.com/weirmq/weir/sim/workload"
)

// The clients of the reference model run generated programs, as two tenants and in two virtual hosts under the same
// names.
//
//   - An AMQP program draws four types of exchange, alternate and delayed ones, bindings between them and CC. Its
//     classic and quorum queues have priorities, length and delivery limits, TTLs, dead-letter routes and single active
//     consumers. Policies and operator policies come and go. It has bursts, gets, consumers with priorities and
//     timeouts, rejections, purges and deletions.
//   - An SQS program draws standard and FIFO queues, delays, leases, groups, deduplication, repeated receives,
//     dead-letter queues, redrives, purges and deletions.
//   - An MQTT program draws sessions of 3.1.1 and 5 that resume, expire, start clean or are taken over. It uses
//     overlapping wildcards, every QoS, and retained and expiring messages.
//
// Under faults, online:Model judges only safety. Each delivery must have a route in its own namespace, keep its order
// and not be early. An operation without a response may take effect at any later time, and makes only its own messages
// uncertain. A duplicate or an absence needs such an unknown outcome, or a lost holder of that message:
//
//   - A dead letter or a delayed message may arrive twice only if its move was interrupted, as
//     docs/internals/simulation.md defines that, between its send and 15 s after its first delivery from that queue.
//     There is no such limit while an at-least-once dead letter may wait for another queue that is full.
//   - A redriven message may arrive twice only if a redrive failed while the message was in its source, or an earlier
//     one had no response.
//   - An MQTT delivery may be repeated on a later connection in two cases. In the first, its connection ended without a
//     DISCONNECT before the broker had to save the session, which is 2 s after it had certainly read the
//     acknowledgement. In the second, from 5 s before the delivery until 5 s after that time, its broker or the leader
//     of its stored state was interrupted, or a call to save it failed or was late.
//
// After the faults, every confirmed message must turn up. Seeds without a fleet then require the exact result of each
// operation of a new program. A partition may still move, so the program may try three paces, of which one must be
// served and exact. What no slow broker explains fails at once, such as a wrong order, a deleted message that returns,
// or a delayed one that comes early.
//
// Exact programs leave out the operations whose result depends on a race, such as two queues that dead-letter into a
// third at once. In them, an SQS receive may leave a visible message behind only if it can have stopped waiting for the
// object store: it returned a message, and it took at least 50 ms.

// The roles and the operation of the reference model. They are stored in plans. Each client runs one program, in the
// namespace that its ID selects.
const (
	roleModelAMQP workload.Role = "model-amqp"
	roleModelSQS  workload.Role = "model-sqs"
	roleModelMQTT workload.Role = "model-mqtt"

	opModelSteps workload.OpKind = "model-steps"
)

const (
	oracleModel      = "online:Model"
	firstModelClient = 200
	// modelStepsPerOp keeps the programs long although a plan has few operations for each feature.
	modelStepsPerOp = 10
	// modelPrefix keeps the names apart from those of other features.
	modelPrefix = "m-"
)

// exactOps is the length of the programs that run after the faults. Those of SQS need no pause after each operation.
var exactOps = map[workload.Role]int{roleModelAMQP: 25, roleModelSQS: 50, roleModelMQTT: 25}

// modelRoles is in the order of modelclient.Protocols.
var modelRoles = []workload.Role{roleModelAMQP, roleModelSQS, roleModelMQTT}

// modelTenants has one name that begins the other.
var modelTenants = []string{"red", "red-b"}

func modelFeature() workload.Feature {
	f := workload.Feature{
		Name: "model", Roles: modelRoles, Ops: []workload.OpKind{opModelSteps},
		Work: []string{
			modelclient.WorkDeadLetters, modelclient.WorkPolicies, modelclient.WorkTenants, modelclient.WorkExact,
		},
		DrawClients: drawModelClients, Start: startModel,
		DrawOp: func(rng *rand.Rand, c *workload.Client) workload.Op {
			return workload.Op{Kind: opModelSteps, Patience: c.DrawPatience(rng), Pick: rng.Uint64()}
		},
	}
	for _, protocol := range modelclient.Protocols() {
		f.Work = append(f.Work, protocol.Work())
	}
	for _, prefix := range []string{"", "vhost-" + modelclient.VHost + "--", "ns." + modelTenants[0] + "."} {
		f.Topics = append(f.Topics, prefix+modelPrefix+"q0", prefix+modelPrefix+"q1", prefix+modelPrefix+"work")
	}
	return f
}

// drawModelClients gives each tenant a client of each protocol, and AMQP one more in a virtual host.
func drawModelClients(rng *rand.Rand, _ *workload.Settings) (clients []workload.Client) {
	if rng.IntN(2) == 0 {
		return nil
	}
	for i, role := range []workload.Role{roleModelAMQP, roleModelAMQP, roleModelSQS, roleModelMQTT} {
		for tenant := range len(modelTenants) {
			clients = append(clients, workload.Client{
				ID: int32(firstModelClient + i*len(modelTenants) + tenant), Role: role, Machine: workload.CoreClients,
				Think: time.Second, Hasty: rng.IntN(4) / 3, Pick: rng.Uint64(),
			})
		}
	}
	return clients
}

// serveModel adds the listeners that the other features have not, and the ACLs that tenants need.
func serveModel(s *workload.Settings, cfg *node.Config) {
	if !s.Has(modelRoles...) {
		return
	}
	l := &cfg.Listeners
	l.HTTP = simhttp.Framing{}
	for _, login := range []bool{false, true} {
		addListener(&l.AMQP, queueclient.AMQPPort, login)
		addListener(&l.AMQPManagement, modelclient.ManagementPort, login)
		addListener(&l.SQS, queueclient.SQSPort, login)
		addListener(&l.MQTT, modelclient.MQTTPort, login)
	}
	addListener(&l.More, modelclient.KafkaPort, true)
	l.More[len(l.More)-1].AdvertiseHost = machineOf(cfg.Listen)
	requireACLs(cfg)
}

// modelRun connects the programs of package modelclient with the run.
type modelRun struct {
	env        workload.Env
	namespaces map[string]*modelNamespace // by tenant
	programs   map[int32]*modelclient.Program
}

type modelNamespace struct {
	*modelclient.Namespace
	preparing, ready bool
}

func startModel(env workload.Env) workload.FeatureRun {
	return &modelRun{env: env, namespaces: map[string]*modelNamespace{}, programs: map[int32]*modelclient.Program{}}
}

// target returns where a client's program runs, and the namespace that must be prepared for it.
func (r *modelRun) target(client *workload.Client) (modelclient.Target, *modelNamespace) {
	n := int(uint32(client.ID) % firstModelClient)
	tenant, vhost := modelTenants[n%len(modelTenants)], ""
	if n/len(modelTenants) == 1 {
		vhost = modelclient.VHost
	}
	space := r.namespaces[tenant]
	if space == nil {
		wall := func() time.Time { return r.env.World().Wall().Add(r.env.WallOffset()) }
		space = &modelNamespace{Namespace: modelclient.NewNamespace(tenant, r.env.Brokers, wall)}
		r.namespaces[tenant] = space
	}
	return space.Target(modelclient.Protocols()[slices.Index(modelRoles, client.Role)], vhost), space
}

// prepare reports whether the namespace is ready. It does not wait for another task that prepares it.
func (n *modelNamespace) prepare(t modelclient.Task) bool {
	if !n.ready && !n.preparing {
		n.preparing = true
		defer func() { n.preparing = false }()
		n.ready = n.Prepare(t)
	}
	return n.ready
}

// rules returns those of a program that begins now.
func (r *modelRun) rules(target modelclient.Target, prefix string, faults bool) model.Rules {
	began := r.env.World().Now()
	var worst time.Duration // is kept here, because the world of a restore does not know the earlier clock errors
	return model.Rules{
		Dialect: model.Weir(), Prefix: prefix, Faults: faults,
		Interrupted: func(h model.Handling) bool { return r.interrupted(target, h) },
		Now:         func() time.Duration { return r.env.World().Now().Sub(0) },
		Skew: func() time.Duration {
			e := r.env.BrokerClockError(began)
			if !faults { // it begins after all clocks were set forward
				return max(0, e.Ahead-r.env.WallOffset()) + e.Behind
			}
			worst = max(worst, e.Ahead+e.Behind)
			return worst
		},
	}
}

// interrupted is model.Rules.Interrupted for the queues and sessions of a namespace.
func (r *modelRun) interrupted(target modelclient.Target, h model.Handling) bool {
	meanwhile := func(f msgcheck.QueueInterruption) bool { return f.Until >= int64(h.From) && f.From <= int64(h.Until) }
	if h.ClientID != "" {
		faults := r.env.Faults().SessionInterruptions(machineOf(h.Broker), target.StoredName(h.ClientID))
		return slices.ContainsFunc(faults, meanwhile)
	}
	var route faultlog.Route
	for _, queue := range h.Holders {
		route.Holders = append(route.Holders, target.StoredName(queue))
	}
	for _, queue := range h.Targets {
		route.Targets = append(route.Targets, target.StoredName(queue))
	}
	if h.Delayed {
		route.Holders = append(route.Holders, queueclient.DelayTopic)
	}
	return slices.ContainsFunc(r.env.Faults().Interruptions(route), meanwhile)
}

func modelTask(a *workload.KafkaClient, rng *rand.Rand) modelclient.Task {
	return modelclient.Task{
		Host: a.Host, Scope: a.Scope, Rand: rng, Patience: a.Patience().Sub(0), Quiet: 20 * time.Millisecond,
	}
}

func (r *modelRun) Do(a *workload.KafkaClient, op *workload.Op) {
	t := modelTask(a, op.Choices())
	if r.programs[a.ID] == nil {
		clients := r.env.Settings().Clients
		client := &clients[slices.IndexFunc(clients, func(c workload.Client) bool { return c.ID == a.ID })]
		target, space := r.target(client)
		if !space.prepare(t) {
			return
		}
		r.programs[a.ID] = modelclient.NewProgram(target, r.rules(target, modelPrefix, true), client.Choices())
	}
	for range modelStepsPerOp {
		if r.judge(r.programs[a.ID], r.programs[a.ID].Step(t)) != nil {
			return
		}
	}
}

// judge fails the run if an error is a contradiction of the model, and returns it in any case.
func (r *modelRun) judge(p *modelclient.Program, err error) error {
	if err != nil && !errors.Is(err, modelclient.ErrUnserved) && !errors.Is(err, modelclient.ErrOwed) {
		r.env.Fail(oracleModel, "%w\n%s", err, p)
	}
	return err
}

func (r *modelRun) Settle() error {
	clients := r.env.Settings().ClientsIn(modelRoles...)
	for _, client := range clients {
		p := r.programs[client.ID]
		if p == nil {
			continue
		}
		if err := r.drain(p); err != nil {
			return err
		}
		r.env.Count(p.Protocol.Work(), p.Deliveries)
		r.env.Count(modelclient.WorkDeadLetters, p.Moved)
		r.env.Count(modelclient.WorkPolicies, p.PolicyChanges)
		if p.Login != nil {
			r.env.Count(modelclient.WorkTenants, p.Deliveries)
		}
	}
	// An autoscaler goes on ending brokers after the faults, so its world has no exact results.
	hasFleet := r.env.Settings().Cluster != nil && r.env.Settings().Cluster.Fleet != nil
	if hasFleet {
		return nil
	}
	for _, client := range clients {
		if err := r.prepareAfterHealing(client); err != nil {
			return err
		}
	}
	return r.env.World().Do(r.env.World().Machine(workload.AdminMachine), func(h host.Host, sc *host.Scope) error {
		group := host.NewGroup(h, sc)
		for _, client := range clients {
			group.Go("model.exact", func(sc *host.Scope) error { return r.runExactly(h, sc, client) })
		}
		return group.Wait()
	})
}

func (r *modelRun) prepareAfterHealing(client *workload.Client) error {
	_, space := r.target(client)
	if space == nil || space.ready {
		return nil
	}
	rng := workload.Stream(r.env.Seed(), "prepare the model", 0)
	return r.env.Eventually("prepare a namespace of the model", func(a *workload.KafkaClient) error {
		if !space.prepare(modelTask(a, rng)) {
			return errors.New("its tenant, user, access key or virtual host was not created")
		}
		return a.Host.Sleep(a.Scope, time.Second) // the other brokers learn of the user a moment later
	})
}

func (r *modelRun) drain(p *modelclient.Program) error {
	rng := workload.Stream(r.env.Seed(), "drain the model", 0)
	for drained := false; !drained; {
		before := p.Deliveries
		err := r.env.Eventually("consume what the model holds", func(a *workload.KafkaClient) error {
			t := modelTask(a, rng)
			t.Quiet = 300 * time.Millisecond
			err := r.judge(p, p.Drain(t))
			drained = err == nil
			if p.Deliveries > before { // dead letters pass a short queue a few at a time, so only a standstill counts
				return nil
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("%w\n%s", err, p)
		}
	}
	return nil
}

// runExactly runs a new program after the faults, and requires its exact results. The cluster may still move a
// partition or be slow, which changes the order of races, so the program may try three paces. One must be exact, and
// none may show what slowness cannot explain.
func (r *modelRun) runExactly(h host.Host, sc *host.Scope, client *workload.Client) error {
	target, space := r.target(client)
	if space == nil {
		return nil
	}
	var p *modelclient.Program
	var err error
	for i, quiet := range []time.Duration{100 * time.Millisecond, 400 * time.Millisecond, 1500 * time.Millisecond} {
		t := modelclient.Task{
			Host: h, Scope: sc, Rand: client.Choices(), Patience: workload.RequestTimeout.Sub(0), Quiet: quiet,
		}
		rules := r.rules(target, fmt.Sprint(modelPrefix, i, "-"), false)
		if rules.Skew() > 0 {
			return nil
		}
		p = modelclient.NewProgram(target, rules, t.Rand)
		err = p.Run(t, exactOps[client.Role])
		if err == nil {
			r.env.Count(modelclient.WorkExact, 1)
			return nil
		}
		if !modelclient.SlownessExplains(err) {
			break
		}
	}
	return workload.Blame(oracleModel, "after healing, %w\n%s", err, p)
}

// ReadBack consumes again, so that the model sees a removed message that has come back.
func (r *modelRun) ReadBack() error {
	for _, client := range r.env.Settings().ClientsIn(roleModelAMQP, roleModelSQS) {
		if p := r.programs[client.ID]; p != nil {
			if err := r.drain(p); err != nil {
				return err
			}
		}
	}
	return nil
}
