package workload

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/httpwire/simhttp"
	"github.com/weirmq/weir/sim/messaging/mqttclient"
	"github.com/weirmq/weir/sim/messaging/queueclient"
)

// One standalone focused seed in six has 1 MiB of client memory. A client fills it under faults with retained messages,
// sessions, deduplication ids or producers. It must be refused, and a light client served, also after a restart.

const (
	// roleGreedy adds stored state of one kind, which its Pick chooses, until the broker has no memory for more.
	roleGreedy Role   = "greedy"
	opHoard    OpKind = "hoard"

	workLightServed = "light clients served beside a greedy one"

	// The owners of the state: a client, a queue or a topic.
	greedyName, lightName = "greedy", "light"
	// greedMemory is the pool of the server. It is too small for the other features.
	greedMemory = 1 << 20
	// greedStepsMax is several times what fills that pool.
	greedStepsMax = 5000
	// refusalsInARow tell a full pool from one that something else has filled for a moment.
	refusalsInARow = 5
)

func greedFeature() *feature {
	return &feature{
		name: "greed", alone: true, roles: []Role{roleGreedy}, ops: []OpKind{opHoard},
		drawClients: func(rng *rand.Rand, s *Settings) []Client {
			return []Client{{ID: 190, Role: roleGreedy, Machine: coreClients, Think: s.Duration / 300, Pick: rng.Uint64()}}
		},
		drawOp: func(*drawer) Op { return Op{Kind: opHoard, Patience: requestTimeout} },
		start:  func(c *Crowd) featureRun { return &greedRun{c: c} },
	}
}

func (s *Settings) serveGreed(cfg *node.Config) {
	if withRole(roleGreedy)(s) {
		cfg.ClientMemory = greedMemory
		cfg.Listeners.HTTP = simhttp.Framing{}
		cfg.Listeners.SQS = []broker.Listener{{Listen: ":" + queueclient.SQSPort}}
		cfg.Listeners.MQTT = []broker.Listener{{Listen: ":" + mqttPort}}
	}
}

// greedRun fills the memory of a standalone server. Its Kafka clients need a fault for any refusal, as always.
type greedRun struct {
	c     *Crowd
	steps int
}

// The kinds of stored state.
const (
	hoardRetained = iota
	hoardSessions
	hoardDedupIDs
	hoardProducers
	hoardKinds
)

// store adds a little state for an owner, and reports whether the broker had the memory.
func (r *greedRun) store(a *actor, sc *host.Scope, owner string) (admitted bool, _ error) {
	r.steps++
	kind, port := r.c.settings.clientsIn(roleGreedy)[0].Pick%hoardKinds, mqttPort
	switch kind {
	case hoardProducers:
		return produceAsNewcomer(a, sc, owner)
	case hoardDedupIDs:
		port = queueclient.SQSPort
	}
	conn, err := a.h.Network().Dial(sc, nodeMachine+":"+port)
	if err != nil {
		return false, err
	}
	defer func() { _ = conn.Close() }() // it may have been reset
	until := a.h.Now() + a.wire.timeout
	conn.SetDeadlines(until, until)
	topic := fmt.Sprint(r.steps, strings.Repeat("x", 1000))
	switch {
	case kind == hoardDedupIDs:
		return queueclient.LoadFIFO(conn, owner+".fifo", r.steps)
	case kind == hoardRetained:
		return mqttclient.Visit{ID: owner, Retain: topic}.Run(conn)
	case owner == lightName: // all anonymous sessions have one owner, so the light client has a clean one
		return mqttclient.Visit{ID: owner, Filter: owner}.Run(conn)
	}
	return mqttclient.Visit{ID: fmt.Sprint(owner, r.steps), Expiry: 3600, Filter: topic}.Run(conn)
}

// produceAsNewcomer has a new idempotent producer write once to each partition of a topic.
func produceAsNewcomer(a *actor, sc *host.Scope, topic string) (admitted bool, _ error) {
	const partitions = 16
	a.producerID = -1
	if !a.ensureTopic(sc, topic, partitions) || !a.initProducer(sc, false) {
		return false, errors.New("the producer did not start")
	}
	data, err := batch.Build(batch.Options{ProducerID: a.producerID, ProducerEpoch: a.epoch},
		batch.Record{Timestamp: a.h.Wall().UnixMilli()})
	if err != nil {
		return false, err
	}
	t := kmsg.ProduceRequestTopic{Topic: topic}
	for p := range int32(partitions) {
		t.Partitions = append(t.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: data})
	}
	resp, err := a.wire.do(sc,
		&kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 2000, Topics: []kmsg.ProduceRequestTopic{t}})
	if err != nil {
		return false, err
	}
	for _, p := range resp.(*kmsg.ProduceResponse).Topics[0].Partitions {
		if p.ErrorMessage != nil && strings.Contains(*p.ErrorMessage, "--memory") {
			return false, nil
		}
		if p.ErrorCode != 0 {
			return false, fmt.Errorf("partition %d of %s: error code %d", p.Partition, topic, p.ErrorCode)
		}
	}
	return true, nil
}

func (r *greedRun) do(a *actor, sc *host.Scope, _ *Op) {
	_, _ = r.store(a, sc, greedyName) // settle takes what is left
}

func (r *greedRun) settle() error {
	for refusals := 0; refusals < refusalsInARow; {
		var admitted bool
		err := r.c.eventually("fill the broker's memory", func(a *actor, sc *host.Scope) (err error) {
			admitted, err = r.store(a, sc, greedyName)
			return err
		})
		switch {
		case err != nil:
			return err
		case !admitted:
			refusals++
		case r.steps > greedStepsMax:
			return blame(oracleLiveness, "the broker does not refuse a client whose state fills its memory")
		default:
			refusals = 0
		}
	}
	return nil
}

// readBack also shows that a restarted broker knows whose state it has loaded. It retries, because in so small a pool
// the records that were read for that take all room for some seconds.
func (r *greedRun) readBack() error {
	return r.c.eventually("serve a light client beside a greedy one", func(a *actor, sc *host.Scope) error {
		admitted, err := r.store(a, sc, lightName)
		if !admitted {
			return cmp.Or(err, errors.New("the broker has no memory for it"))
		}
		r.c.exercised.Add(workLightServed, 1)
		return nil
	})
}
