package kafka

import (
	"errors"
	"math"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/kafka/failoverhint"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

// metadataErrorCode is the first version of Metadata that has a top-level error code.
const metadataErrorCode = 13

// closedIdle is the value of conn.inFlight once a hint has closed the connection. The reader then begins no request.
const closedIdle = math.MinInt32

// errHinted ends a connection after its responses have been written.
var errHinted = errors.New("broker: the connection is closed to tell its client of a failover")

// connHints gives one connection its failover hints. The failoverWatch offers one, and the first occasion that suits
// the client takes it. The reader, the responder and the watch may all come to such an occasion at the same time.
type connHints struct {
	conn   *conn
	client atomic.Uint32                         // a failoverhint.Client
	offer  atomic.Pointer[failoverhint.Failover] // nil once it is taken

	rebootstrapped *failoverhint.Failover // the latest for which the client was told to; responder only
}

func (h *connHints) init(c *conn) {
	h.conn = c
	c.client.TakeHintsWith(h)
	h.offer.Store(c.srv.failovers.offered.Load())
}

// OfferHint implements frontend.HintTaker.
func (h *connHints) OfferHint() {
	h.offer.Store(h.conn.srv.failovers.offered.Load())
	h.conn.wake()
}

// HintIfIdle implements frontend.HintTaker.
func (h *connHints) HintIfIdle() {
	c := h.conn
	idle := c.srv.h.Now().Sub(host.Time(c.respondedAt.Load())) >= failoverhint.IdleAfter
	if !idle || h.choose(failoverhint.Idle, h.offer.Load()) != failoverhint.Close {
		return
	}
	// If the broker appended a batch and then closed without its response, a producer without idempotence would write it
	// a second time.
	if c.inFlight.CompareAndSwap(0, closedIdle) {
		h.count()
		c.client.Abort()
	}
}

func (h *connHints) facts() failoverhint.Client { return failoverhint.Client(h.client.Load()) }

func (h *connHints) learn(facts failoverhint.Client) {
	if h.facts()&facts != facts {
		h.client.Or(uint32(facts))
	}
}

func (h *connHints) count() {
	probe.Hit(probe.BrokerFailoverHint)
	h.conn.srv.counters.FailoverHints.Add(1)
}

// choose returns the hint that suits an occasion during a failover, which may be nil.
func (h *connHints) choose(occasion failoverhint.Occasion, failover *failoverhint.Failover) failoverhint.Hint {
	s := h.conn.srv
	if failover == nil || !failover.Current(s.h.Now()) {
		return failoverhint.None
	}
	client := h.facts()
	situation := failoverhint.Situation{Reconnected: h.conn.openedAt > failover.FencedAt}
	if client.Rebootstraps() && !situation.Reconnected { // no other request needs to lock the metadata
		situation.BootstrapLive = s.failovers.bootstrapLive()
	}
	return client.HintAt(occasion, situation)
}

// take uses up the offer if the occasion suits the client, and returns the hint that the caller has to give.
func (h *connHints) take(occasion failoverhint.Occasion) failoverhint.Hint {
	failover := h.offer.Load()
	hint := h.choose(occasion, failover)
	if hint == failoverhint.None || !h.offer.CompareAndSwap(failover, nil) {
		return failoverhint.None
	}
	h.count()
	return hint
}

// awaitsFetch reports whether the connection's next Fetch will carry a hint, so that a long poll should end.
func (h *connHints) awaitsFetch() bool {
	return h.choose(failoverhint.FetchRequest, h.offer.Load()) != failoverhint.None
}

// admit learns from a request before it begins, in the reader task. It returns errHinted if the request is dropped.
func (h *connHints) admit(c *call) error {
	switch req := c.req.(type) {
	case *kmsg.AddPartitionsToTxnRequest, *kmsg.AddOffsetsToTxnRequest, *kmsg.EndTxnRequest:
		h.learn(failoverhint.Transacts)
	case *kmsg.ProduceRequest:
		h.learn(failoverhint.Produce(c.version, req.Acks, isIdempotent(req)))
		hint := h.take(failoverhint.ProduceRequest)
		if hint == failoverhint.Close {
			return errHinted
		}
		c.refusesPartition = hint == failoverhint.RefusePartition
		c.refusesBatches = h.conn.steer()
	}
	return nil
}

// isIdempotent looks at the first batch, because idempotence is a setting of the whole producer. The batches of an
// import have the producer ids of another cluster.
func isIdempotent(req *kmsg.ProduceRequest) bool {
	if len(req.Topics) == 0 || len(req.Topics[0].Partitions) == 0 {
		return false
	}
	first := &req.Topics[0].Partitions[0]
	b, err := batch.Parse(first.Records)
	return err == nil && b.ProducerID() >= 0 && !isImport(first)
}

// takeRebootstrap reports whether a Metadata request is to fail with REBOOTSTRAP_REQUIRED. It does not wait for an
// offer. Java closes only the connections to brokers in its metadata, so after one ordinary response without the lost
// broker, nothing could free it any more.
func (h *connHints) takeRebootstrap(sc *host.Scope) bool {
	if h.facts().Rebootstraps() {
		h.conn.srv.failovers.awaitBootstrapCheck(sc)
	}
	failover := h.conn.srv.failovers.fenced.Load()
	if failover == h.rebootstrapped || h.choose(failoverhint.MetadataRequest, failover) != failoverhint.Rebootstrap {
		return false
	}
	h.rebootstrapped = failover
	h.count()
	return true
}

// mayOvertake reports whether a hint may have led this producer to a new leader while its earlier batches still wait
// for the lost broker. That happens to a Java producer that asks for metadata on a connection without records, where
// no broker can tell that it may be told to bootstrap again.
func (h *connHints) mayOvertake() bool {
	w := &h.conn.srv.failovers
	return len(w.bootstrap) > 0 && h.facts().Rebootstraps() && w.fenced.Load().Current(w.h.Now())
}

// withdrawAddresses returns the endpoints for a Produce response that gives failoverhint.WithdrawAddress, or nil.
// librdkafka sends one partition in a request, and reads the endpoints only if that partition names its leader.
func (h *connHints) withdrawAddresses(c *call) []session.Endpoint {
	s, p, failover := h.conn.srv, c.produce, h.offer.Load()
	if h.choose(failoverhint.ProduceResponse, failover) == failoverhint.None {
		return nil
	}
	if len(p.topics) != 1 || len(p.topics[0].items) != 1 {
		return nil
	}
	item := &p.topics[0].items[0]
	topic, _ := s.find(p.topics[0].name, p.topics[0].id, c.version >= produceTopicID)
	self, listed := session.FindEndpoint(s.brokersFor(c), s.Member.NodeID)
	if item.code != codeNone || topic == nil || !topic.Has(item.partition) || !listed {
		return nil
	}
	led := leaderHint(topic, item.partition)
	if led.leader != self.ID || h.take(failoverhint.ProduceResponse) == failoverhint.None {
		return nil
	}
	aliases := s.aliasesFor(c)
	var endpoints []session.Endpoint
	for _, loss := range failover.Lost {
		// The client may have requests in flight to a broker that has come back, and would send them a second time.
		if s.h.Now().Sub(loss.At) < failoverhint.Lifetime && !s.failovers.isLive(loss.Broker) {
			nowhere := session.Endpoint{ID: loss.Broker, Host: self.Host, Port: 0}
			endpoints = append(endpoints, underEachID(aliases, nowhere)...)
		}
	}
	if len(endpoints) > 0 {
		led.leader = aliases.Leader(led.leader, led.topic, led.partition)
		item.hint = led
	}
	return endpoints
}
