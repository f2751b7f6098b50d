package mqtt

import (
	"fmt"
	"math"
	"strings"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/access/quota"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/messaging/mqtt/mqttproto"
	"github.com/weirmq/weir/broker/messaging/mqtt/mqttsession"
	"github.com/weirmq/weir/internal/callsite"
)

const (
	// receiveMax is the Receive Maximum of MQTT 5, which is as many as there are packet identifiers. A lower one would
	// let a client publish only so many messages for each write of the WAL.
	receiveMax = math.MaxUint16
	// inboundBytes is the memory of a message that is being stored, besides its packet.
	inboundBytes = 512
	// The identifier of an unreleased QoS 2 message takes receivedBytes. Memory is charged for receivedStep identifiers at
	// a time, and the first step counts as part of the connection.
	receivedBytes, receivedStep = 8, 1024
	aliasesMax                  = 64
)

// inbox stores the messages that a client publishes, and acknowledges each one once it is durable. Many may be in
// flight, to different partitions, but the acknowledgements leave in the order of arrival, as MQTT requires. After a
// message has failed in a way that no acknowledgement can report, none after it is acknowledged and the connection
// ends, so that the client sends them again in order.
//
// A QoS 2 message of a persistent session goes through the saver instead of the forwarder. Its packet identifier and
// its content are then stored in one command, so a crash can neither lose nor duplicate it (rule 74).
//
// The reading task or the sequencer adds messages, and the forwarder's or the saver's task completes them. c.mu guards
// it.
type inbox struct {
	c        *conn
	chain    forward.Chain
	bytesMax int64 // see forward.Window

	pending []*inbound // not acknowledged yet
	bytes   int64      // of pending
	// staged holds back a retained message until its retained copy is stored, and all later messages behind it, to keep
	// their order. The copy goes first, so that a subscriber who is too late for the message finds the copy.
	staged   []*inbound
	received map[uint16]struct{} // identifiers of QoS 2 messages, until PUBREL
	// receivedCharged is the number of identifiers, beyond the first receivedStep, for which memory is reserved.
	receivedCharged int
	failed          bool // a message was neither stored nor refused, so no later one is acknowledged

	aliases map[uint16]string // used by the reading task only

	// Used by the sequencer while it runs, and otherwise by the reading task.
	retainsViaOutbox bool  // the latest retained message went through the session's outbox
	rejected         error // why a message was not accepted; all later ones then fail too
}

// inbound is a PUBLISH from the client.
type inbound struct {
	record [1]batch.Record
	id     uint16
	qos    byte
	charge int64 // of request memory
	ready  bool  // it needs no retained copy, or has it
	done   bool
	err    *mqttproto.Error
}

func (in *inbox) resume(received []uint16) {
	in.received = make(map[uint16]struct{}, len(received))
	for _, id := range received {
		in.received[id] = struct{}{}
	}
}

// full reports whether reading must pause until some messages are stored.
func (in *inbox) full() bool { return in.bytes >= in.bytesMax }

// mayReceive reports whether there is memory for the identifier of another QoS 2 message.
func (in *inbox) mayReceive() bool {
	if len(in.received) < receivedStep+in.receivedCharged {
		return true
	}
	if !in.c.mayReserve(receivedStep * receivedBytes) {
		return false
	}
	in.c.reserve(receivedStep * receivedBytes)
	in.receivedCharged += receivedStep
	return true
}

// pendingTopics returns the topics of the messages that are not acknowledged yet. It takes c.mu.
func (in *inbox) pendingTopics() (topics []string) {
	in.c.mu.Lock()
	defer in.c.mu.Unlock()
	for _, m := range in.pending {
		topics = append(topics, string(m.record[0].Key))
	}
	return topics
}

// read reads a PUBLISH and begins to store it.
func (in *inbox) read(h mqttproto.Header) error {
	c := in.c
	if err := c.client.AwaitQuota(c.Scope, quota.Produce); err != nil {
		return err
	}
	body, charge, err := c.readBody(h, c.packetMax)
	if err != nil {
		return err
	}
	memory := c.requests
	p, err := mqttproto.DecodePublish(c.encoder.Version, h.Flags, body)
	size := h.Size() - len(p.Topic)
	if err == nil && p.Alias != 0 {
		err = in.resolveAlias(&p)
	}
	c.client.Charge(quota.Produce, float64(size+len(p.Topic)))
	// An alias or many properties make a message much larger than its packet. Give back the first charge before waiting
	// for the larger one, because waiting while holding memory could deadlock.
	if needed := memory.Charge(int64(sizeOf(&p.Message, c.clientID))); err == nil && needed > charge {
		memory.Release(charge)
		charge = needed
		if err := memory.Acquire(c.Scope, charge); err != nil {
			return err
		}
	}
	if err != nil {
		memory.Release(charge)
		return err
	}
	if p.QoS == 0 {
		c.Pin()
	}
	if c.steps.running.Load() || p.Retain && in.retainingWaits(p.QoS) {
		c.steps.add(step{publish: new(p), bytes: charge})
		return nil
	}
	return in.acceptOrRelease(&p, charge)
}

func (in *inbox) acceptOrRelease(p *mqttproto.Publish, charge int64) error {
	if in.rejected == nil {
		in.rejected = in.accept(p, charge)
	}
	if in.rejected != nil {
		in.c.requests.Release(charge)
	}
	return in.rejected
}

func (in *inbox) resolveAlias(p *mqttproto.Publish) error {
	c, old := in.c, in.aliases[p.Alias]
	switch {
	case p.Alias > aliasesMax:
		return mqttproto.Errorf(mqttproto.BadTopicAlias, "the topic alias exceeds %d", aliasesMax)
	case p.Topic == "" && old == "":
		return mqttproto.Errorf(mqttproto.ProtocolError, "the topic alias %d was not set on this connection", p.Alias)
	case p.Topic == "":
		p.Topic = old
		return nil
	case !c.mayReserve(len(p.Topic) - len(old)):
		return errMemoryFull
	}
	if in.aliases == nil {
		in.aliases = map[uint16]string{}
	}
	in.aliases[p.Alias] = p.Topic
	c.reserve(len(p.Topic) - len(old))
	return nil
}

// checkTopic returns why the client cannot publish to a topic.
func (c *conn) checkTopic(topic string) *mqttproto.Error {
	if isSystem(topic) && !mqttproto.Matches(bridgeStateFilter, topic) || strings.HasPrefix(topic, mqttproto.SharePrefix) {
		return mqttproto.Errorf(mqttproto.BadTopic, "topics under $SYS/ and $share/ are reserved")
	}
	if c.client.Permissions().Unrestricted() {
		return nil
	}
	if err := c.client.Authorize("MQTT PUBLISH", acl.Write, acl.Topic, c.resource(topic)); err != nil {
		return &mqttproto.Error{Code: mqttproto.NotAuthorized, Reason: err.Error()}
	}
	return nil
}

// accept checks a message and begins to store or refuse it. Unless accept returns an error, which ends the connection,
// the inbox now owns the message's request memory.
func (in *inbox) accept(p *mqttproto.Publish, charge int64) error {
	c := in.c
	m := &inbound{id: p.ID, qos: p.QoS, charge: charge, ready: !p.Retain}
	m.record[0] = newRecord(&p.Message, c.clientID, c.user)
	refusal := c.checkTopic(p.Topic)
	// An empty retained message deletes a value, so it is allowed even beyond the storage limit.
	if err := c.client.CheckStorage(); err != nil && refusal == nil && (!p.Retain || len(p.Payload) > 0) {
		refusal = &mqttproto.Error{Code: mqttproto.QuotaExceeded, Reason: err.Error()}
	}
	if refusal == nil && p.Retain {
		refusal = in.admitRetained(m, &p.Message)
	}
	if refusal == nil && in.usesOutbox(m.qos) {
		refusal = c.s.logs.checkSize(c.hub.layout, &mqttsession.Message{Record: m.record[0], Retain: p.Retain})
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	_, repeated := in.received[p.ID]
	repeated = repeated && p.QoS == 2
	switch {
	case in.failed:
		return c.reason
	case repeated:
		refusal = nil
	case refusal != nil && !in.canRefuse(m, refusal):
		return refusal
	case p.QoS == 2 && !in.mayReceive():
		return mqttproto.Errorf(mqttproto.QuotaExceeded,
			"%d QoS 2 messages await PUBREL, and the broker's client memory is full", len(in.received))
	}
	in.pending = append(in.pending, m)
	in.bytes += charge
	if m.qos > 0 {
		c.Flow.Published()
	}
	if repeated || refusal != nil {
		in.complete(m, refusal)
		return nil
	}
	c.Counters.MessagesIn.Add(1)
	c.hub.stats.received.messages.Add(1)
	c.hub.stats.received.payload.Add(int64(len(p.Payload)))
	in.store(m)
	return nil
}

// usesOutbox reports whether the session's owner appends a message, and not this broker.
func (in *inbox) usesOutbox(qos byte) bool { return qos == 2 && in.c.persistent }

// retainingWaits reports whether admitRetained may block.
func (in *inbox) retainingWaits(qos byte) bool {
	return !in.c.hub.retained.loaded.Load() || in.usesOutbox(qos) != in.retainsViaOutbox
}

// admitRetained returns why a message cannot be retained, or nil. Retained messages reach the log either from this
// broker or through the session's outbox. When the client switches between the two, admitRetained first waits for its
// pending messages, so that an older value cannot overwrite a newer one.
func (in *inbox) admitRetained(m *inbound, content *mqttproto.Message) *mqttproto.Error {
	c := in.c
	if in.usesOutbox(m.qos) != in.retainsViaOutbox {
		if err := c.await(c.Scope, 0, func() bool { return len(in.pending) == 0 }); err != nil {
			return unavailable(err)
		}
		in.retainsViaOutbox = in.usesOutbox(m.qos)
	}
	return c.hub.retained.admit(c.Scope, content, retainedOwner(c.user, c.clientID))
}

// canRefuse reports whether the message can be refused without ending the connection. A message for a forbidden topic
// is dropped even if no acknowledgement can say so, as mosquitto does: the client would otherwise repeat it for ever,
// ahead of all others. Other refusals need a reason code, and so MQTT 5 and a QoS above 0.
func (in *inbox) canRefuse(m *inbound, err *mqttproto.Error) bool {
	if err.Code == mqttproto.NotAuthorized || err.Code == mqttproto.BadTopic {
		return true
	}
	return m.qos > 0 && in.c.encoder.Version == mqttproto.V5 &&
		(err.Code == mqttproto.Unsupported || err.Code == mqttproto.QuotaExceeded && err != errSessionsFull)
}

func (in *inbox) store(m *inbound) {
	c := in.c
	if m.qos == 2 {
		if in.received == nil {
			in.received = map[uint16]struct{}{}
		}
		in.received[m.id] = struct{}{}
	}
	if in.usesOutbox(m.qos) {
		// The identifier and the message are one command, so that a crash keeps both or neither.
		stored := mqttsession.Message{Record: m.record[0], Retain: !m.ready}
		u := c.saver.next(stored.Size())
		u.changes.Receive = append(u.changes.Receive, m.id)
		u.changes.Publish = append(u.changes.Publish, stored)
		u.waiting = append(u.waiting, m)
		return
	}
	if m.ready && len(in.staged) == 0 {
		in.publish(m)
		return
	}
	in.staged = append(in.staged, m)
	if !m.ready {
		c.s.deps.Forwarder.Publish(&forward.Publication{
			Site: callsite.AppendRetained,
			To:   c.hub.partition(mqttsession.RetainedPartition), Records: []batch.Record{retainedCopy(m.record[0])},
			Chain: &in.chain, Done: func(_ int, _ int64, err error) { in.retained(m, err) },
		})
	}
}

func (in *inbox) publish(m *inbound) {
	c := in.c
	c.s.deps.Forwarder.Publish(&forward.Publication{
		Site: callsite.AppendMQTT,
		To:   c.hub.partition(c.hub.partitionOf(&m.record[0])), Records: m.record[:], Chain: &in.chain,
		Done: func(_ int, _ int64, err error) {
			c.mu.Lock()
			defer c.mu.Unlock()
			in.complete(m, storeError(err))
		},
	})
}

// retained receives the outcome of a retained copy, and publishes what has waited for it.
func (in *inbox) retained(m *inbound, err error) {
	in.c.mu.Lock()
	defer in.c.mu.Unlock()
	m.ready = true
	if err != nil {
		in.complete(m, storeError(err))
	}
	for len(in.staged) > 0 && in.staged[0].ready {
		if first := pop(&in.staged); !first.done {
			in.publish(first)
		}
	}
}

func storeError(err error) *mqttproto.Error {
	switch {
	case err == nil:
		return nil
	case isRefusal(err):
		return mqttproto.Errorf(mqttproto.Unsupported, "the topic %s refuses the message: %v", MessageTopic, err)
	}
	return unavailable(err)
}

// pop removes the first element of a queue. An empty queue keeps no memory.
func pop[E any](queue *[]E) E {
	first := (*queue)[0]
	clear((*queue)[:1])
	*queue = (*queue)[1:]
	if len(*queue) == 0 {
		*queue = nil
	}
	return first
}

// complete records the outcome of a message, and acknowledges every finished message that has no unfinished one before
// it. c.mu is held.
func (in *inbox) complete(m *inbound, err *mqttproto.Error) {
	c := in.c
	m.done, m.err = true, err
	c.requests.Release(m.charge)
	wasFull := in.full()
	for len(in.pending) > 0 && in.pending[0].done {
		first := pop(&in.pending)
		in.bytes -= first.charge
		in.acknowledge(first)
	}
	if wasFull || len(in.pending) == 0 {
		c.changed.Broadcast()
	}
}

func (in *inbox) acknowledge(m *inbound) {
	c := in.c
	if m.err != nil && !in.canRefuse(m, m.err) {
		in.failed = true
		c.endLocked(m.err)
	} else if m.err != nil {
		c.noteDropped(m.err)
	}
	if in.failed || m.qos == 0 {
		return
	}
	c.Flow.Acknowledged(1)
	ack := mqttproto.Ack{Type: mqttproto.TypePuback, ID: m.id}
	if m.qos == 2 {
		ack.Type = mqttproto.TypePubrec
	}
	if m.err != nil {
		ack.Code, ack.Reason = m.err.Code, c.problem(m.err)
		if m.qos == 2 {
			delete(in.received, m.id)
		}
	}
	c.out.responses = c.encoder.AppendAck(c.out.responses, ack)
	c.out.wake()
}

func (c *conn) noteDropped(why *mqttproto.Error) {
	c.Counters.Errors.Add(1)
	c.hub.stats.dropped.Add(1)
	c.s.warn("refusing an MQTT message", "client_id", fmt.Sprintf("%.100s", c.clientID), "reason", why)
}

// problem returns the reason string for an acknowledgement. err may be nil.
func (c *conn) problem(err *mqttproto.Error) string {
	if err == nil || c.terse {
		return ""
	}
	return c.client.Namespace.Hide(err.Reason)
}

// release serves PUBREL. PUBCOMP lets the client use the identifier again, so it waits until the stored session has
// forgotten the identifier.
func (in *inbox) release(id uint16) {
	c := in.c
	response := outgoing{ack: mqttproto.Ack{Type: mqttproto.TypePubcomp, ID: id}}
	_, known := in.received[id]
	delete(in.received, id)
	if !known {
		response.ack.Code = mqttproto.UnknownPacketID
	} else if c.persistent {
		u := c.saver.next(0)
		u.changes.Release = append(u.changes.Release, id)
		response.after = u.sequence
		c.Flow.Published() // the message stays in the client's window for a second write
	}
	c.out.enqueue(response)
}
