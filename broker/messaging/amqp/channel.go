package amqp

import (
	"cmp"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/weirmq/weir/broker/internal/access/quota"
	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/internal/host"
)

var errAckLost = wire.Errorf(wire.InternalError, "an acknowledgement may not have been stored")

// channel is one channel of a connection. It numbers the messages that the client publishes (confirms) and those that
// are delivered to it (window), and passes the client's acknowledgements on to the queues' leaders through held.
//
// A delivery stays in the window until the client settles it, which means to acknowledge, reject or requeue it, or
// until the channel ends, which requeues it. A channel never acknowledges a message that its client has not named, so
// closing it loses nothing (rule 87).
//
// The connection's reading task executes its methods. Deliveries, the outcomes of writes and the timeout task use the
// fields that c.mu guards.
type channel struct {
	c    *conn
	id   uint16
	held bus.Channel

	// Used by the reading task only.
	closing       bool        // the broker has closed it, and waits for the client to agree
	arriving      *arriving   // between basic.publish and the end of its body
	lastQueue     string      // the queue declared last, which an empty queue name stands for
	wantsConfirms bool        // the client has selected confirm mode
	hasPublished  bool        // admit has charged the channel's memory to its first message
	transactional bool        // set under c.mu, because the management API reads it too
	postponed     []*arriving // the messages of the open transaction

	// Guarded by c.mu.
	starved    starved   // the consumers that wait for room in the window
	movedAt    host.Time // when the window last changed
	window     window
	consumers  map[string]*consumer
	replyQueue string // the queue of its consumer of direct replies, or ""
	confirming bool   // the channel is in confirm mode
	confirms   confirms
	storing    int   // published messages without an outcome
	commitErr  error // why a message of the transaction may not be stored; it ends the channel
	listed     bool  // the channel is in output.confirming
	watched    bool  // the timeout task watches the channel for overdue deliveries

	// The number and the error of the latest message that has failed, other than for a full queue.
	failedNumber uint64
	failure      error

	timedOut atomic.Bool // the timeout task has closed the channel
}

func newChannel(c *conn, id uint16) *channel {
	return &channel{c: c, id: id, held: c.bus.NewChannel(c.end), consumers: map[string]*consumer{}}
}

// serveFrame serves one frame of the channel. If an error ends only the channel, serveFrame sends channel.close itself.
// It returns only the errors that end the connection.
func (ch *channel) serveFrame(f wire.Frame) error {
	c, m := ch.c, &ch.c.method
	if ch.timedOut.Load() && !ch.closing {
		if err := ch.stop(); err != nil {
			return err
		}
	}
	var err error
	switch isMethod := f.Type == wire.FrameMethod; {
	case isMethod && (m.ID == wire.ChannelClose || m.ID == wire.ChannelCloseOK && ch.closing):
		return ch.close(m)
	case ch.closing: // other frames are ignored until the client agrees to close
	case isMethod == (ch.arriving != nil): // a method within a message, or content outside of one
		err = wire.Errorf(wire.UnexpectedFrame, "a method and its content are out of order on channel %d", ch.id)
	case isMethod:
		err = ch.serveMethod(m)
	default:
		err = ch.serveContent(f)
	}
	if err == nil {
		return nil
	}
	cause := wire.BasicPublish
	if f.Type == wire.FrameMethod {
		cause = m.ID
	}
	why := ch.refusalOf(cause, err)
	if !why.Code.ClosesChannel() {
		return why
	}
	c.Counters.Errors.Add(1)
	if err := cmp.Or(ch.awaitConfirms(), ch.stop()); err != nil {
		return err
	}
	c.send(ch.id, why.Close(wire.ChannelClose, cause))
	return nil
}

// close serves channel.close and channel.close-ok.
func (ch *channel) close(m *wire.Method) error {
	ch.c.Flow.EndPause()
	if err := ch.stop(); err != nil {
		return err
	}
	ch.c.locked(func() {
		delete(ch.c.channels, ch.id)
		delete(ch.c.out.muted, ch.id)
	})
	ch.c.release(channelBytes)
	if m.ID == wire.ChannelClose {
		ch.c.send(ch.id, &wire.Method{ID: wire.ChannelCloseOK})
	}
	return nil
}

// awaitConfirms lets a publisher learn which of its messages were stored before the broker closes its channel.
func (ch *channel) awaitConfirms() error {
	return ch.c.await(ch.c.Scope, 0, func() bool { return !ch.confirming || ch.storing == 0 })
}

// stop ends all work of the channel and requeues its unacknowledged deliveries. Afterwards no delivery or confirm is
// sent on it. It waits for no write: the channel's messages and acknowledgements are stored in the background, and the
// connection's close waits for them (rule 87).
func (ch *channel) stop() error {
	ch.closing = true
	ch.dropArriving()
	ch.stopConsumers()
	ch.requeueAll()
	err := ch.finish()
	ch.c.locked(func() {
		ch.endConfirms()
		err = cmp.Or(ch.c.lost, err)
	})
	return err
}

func (ch *channel) stopConsumers() {
	ch.c.locked(func() {
		for _, tag := range slices.Sorted(maps.Keys(ch.consumers)) {
			ch.consumers[tag].closing = true
			ch.consumers[tag].stop()
		}
	})
}

// requeueAll drops an open transaction and requeues every unacknowledged delivery. Call stopConsumers first, or the
// channel's own consumers could receive those messages again.
func (ch *channel) requeueAll() {
	ch.discard()
	ch.c.locked(func() {
		ch.settle(ch.window.list, undecided, requeued)
		ch.c.changed.Broadcast()
	})
}

// finish waits until the consumers have left and other consumers can get the requeued messages. Call it after
// requeueAll.
func (ch *channel) finish() error {
	defer ch.held.Close()
	defer ch.c.closedChannels.Add(ch.held.Channel)
	root := ch.c.s.root()
	if err := ch.c.await(root, 0, func() bool { return len(ch.consumers) == 0 }); err != nil {
		return err
	}
	return ackFailure(ch.held.AwaitApplied(root))
}

// flush returns once the channel's messages and acknowledgements are durable, and its confirms are queued.
func (ch *channel) flush(sc *host.Scope) error {
	err := ackFailure(ch.held.Flush(sc)) // first, so that they share a write with the messages
	return cmp.Or(ch.flushMessages(sc), err)
}

func (ch *channel) flushMessages(sc *host.Scope) error {
	err := ch.c.awaitStored(sc, func() bool { return ch.storing == 0 })
	ch.c.locked(ch.reportOutcomes)
	return err
}

// ackFailure returns the error that ends a connection whose acknowledgements may be lost, or nil for nil.
func ackFailure(err error) error {
	if err != nil {
		return wire.Errorf(errAckLost.Code, "%s: %v", errAckLost.Reason, err)
	}
	return nil
}

func (ch *channel) serveMethod(m *wire.Method) error {
	switch m.ID {
	case wire.BasicPublish:
		return ch.beginPublish(m)
	case wire.BasicAck:
		return ch.acknowledge(m.Tag, m.Multiple, accepted)
	case wire.BasicNack, wire.BasicReject:
		if m.Requeue {
			return ch.acknowledge(m.Tag, m.Multiple, requeued)
		}
		return ch.acknowledge(m.Tag, m.Multiple, rejected)
	case wire.BasicQos: // Celery sends one for each scheduled task, so it does not wait
		return ch.setPrefetch(m)
	case wire.AccessRequest: // AMQP 0-9-1 has dropped it, but older programs still ask, and RabbitMQ agrees
		return ch.reply(m, wire.Method{ID: wire.AccessRequestOK}, nil)
	case wire.BasicCancelOK: // some clients answer the broker's basic.cancel
		return nil
	}
	serve := requests[m.ID]
	if serve == nil {
		return wire.Errorf(wire.CommandInvalid, "unexpected method on channel %d", ch.id)
	}
	if err := ch.c.client.AwaitQuota(ch.c.Scope, quota.Request); err != nil {
		return err
	}
	ch.c.Flow.EndPause() // the client waits for the reply, so the broker is not leaving it unread
	if err := ch.awaitEarlier(ch.c.Scope, m.ID); err != nil {
		return err
	}
	if err := ch.c.refreshHost(); err != nil {
		return err
	}
	if err := ch.c.stripLineBreaks(m); err != nil {
		return err
	}
	return serve(ch, m)
}

// awaitEarlier waits for the earlier work of the channel that the method depends on, whatever its arguments (rule 87).
// It waits for no more than that, because clients declare between their messages, and a declaration must neither wait
// for a write nor fail while the object store is unavailable.
func (ch *channel) awaitEarlier(sc *host.Scope, method wire.MethodID) error {
	switch method {
	case wire.ChannelFlow: // it has no other effect, so it is how a client asks for everything to be durable
		return ch.flush(sc)
	case wire.QueueDeclare, wire.QueuePurge, wire.QueueDelete: // they count the messages that were requeued
		return ch.held.AwaitApplied(sc)
	}
	return nil
}

// requests are the methods that count against the request quota.
var requests = map[wire.MethodID]func(*channel, *wire.Method) error{
	wire.ChannelFlow: (*channel).flow, wire.ConfirmSelect: (*channel).selectConfirms,
	wire.ExchangeDeclare: (*channel).declareExchange, wire.ExchangeDelete: (*channel).deleteExchange,
	wire.ExchangeBind: (*channel).changeBinding, wire.ExchangeUnbind: (*channel).changeBinding,
	wire.QueueDeclare: (*channel).declareQueue, wire.QueueDelete: (*channel).deleteQueue,
	wire.QueueBind: (*channel).changeBinding, wire.QueueUnbind: (*channel).changeBinding,
	wire.QueuePurge:   (*channel).purge,
	wire.BasicConsume: (*channel).consume, wire.BasicCancel: (*channel).cancel, wire.BasicGet: (*channel).get,
	wire.BasicRecover: (*channel).requeue,
	wire.TxSelect:     (*channel).selectTransactions, wire.TxCommit: (*channel).commit,
	wire.TxRollback: (*channel).rollBack,
}

// reply sends the response, unless err is set or the request has no-wait. It returns err.
func (ch *channel) reply(request *wire.Method, response wire.Method, err error) error {
	if err == nil && !request.NoWait {
		ch.c.send(ch.id, &response)
	}
	return err
}

func (ch *channel) flow(m *wire.Method) error {
	if !m.Active {
		return unsupported("active=false")
	}
	return ch.reply(m, wire.Method{ID: wire.ChannelFlowOK, Active: true}, nil)
}

func (ch *channel) selectConfirms(m *wire.Method) error {
	if ch.transactional {
		return precondition("cannot switch from tx to confirm mode")
	}
	ch.wantsConfirms = true
	ch.c.locked(func() { ch.confirming = !ch.timedOut.Load() }) // a timeout ends the confirms for good
	return ch.reply(m, wire.Method{ID: wire.ConfirmSelectOK}, nil)
}

func (ch *channel) setPrefetch(m *wire.Method) error {
	if m.PrefetchBytes != 0 {
		return unsupported("prefetch_size")
	}
	ch.c.locked(func() {
		if m.Global {
			ch.window.shared = int(m.Prefetch)
		} else {
			ch.window.each = int(m.Prefetch)
		}
		if ch.c.livePrefetch {
			for _, tag := range slices.Sorted(maps.Keys(ch.consumers)) {
				ch.consumers[tag].prefetch = ch.window.each
			}
		}
		ch.c.out.send(ch.id, &wire.Method{ID: wire.BasicQosOK})
		ch.starved.wake()
	})
	return nil
}

// acknowledge serves basic.ack, basic.nack and basic.reject.
func (ch *channel) acknowledge(tag uint64, multiple bool, v verdict) error {
	ch.c.mu.Lock()
	defer ch.c.mu.Unlock()
	switch named, known := ch.window.find(tag, multiple); {
	case !known:
		return precondition("unknown delivery tag %d", tag)
	case ch.transactional:
		postpone(named, v)
	case v == accepted && !multiple:
		ch.settle(ch.readAckRun(ch.window.since(tag)), undecided, v)
	default:
		ch.settle(named, undecided, v)
	}
	return nil
}

// readAckRun takes the deliveries from one on that the client has just acknowledged. It consumes the acknowledgements
// of the following ones that have arrived too, so that all are settled at once, and returns that run. c.mu is held.
func (ch *channel) readAckRun(list []unacked) []unacked {
	n := 1
	for n < len(list) && list[n].from != nil && ch.c.in.skipAck(ch.id, list[n].tag) {
		ch.c.CountRequest()
		n++
	}
	return list[:n]
}

// settle applies v to those deliveries in part whose postponed verdict equals postponed, which is undecided outside a
// commit. It removes them from the window, and wakes the consumers that were waiting for room. c.mu is held.
func (ch *channel) settle(part []unacked, postponed, v verdict) {
	// The consumers wake first, and then wait for c.mu. Otherwise the leader could learn of a requeue before it learns of
	// the room that this frees, and a full quorum queue would drop the message.
	ch.starved.wake()
	before := ch.window.open
	var queue bus.Queue
	acks := make([]bus.Ack, 0, min(len(part), queuedef.BatchMax)) // together, so that requeued messages keep their order
	send := func() {
		if len(acks) > 0 {
			ch.held.Settle(queue, acks...)
		}
		if v == accepted {
			ch.c.s.traffic.count(queue.ID, eventAck, len(acks))
		}
		acks = acks[:0]
	}
	ch.window.remove(part, postponed, func(q bus.Queue, r bus.Receipt) {
		if q != queue {
			send()
		}
		queue = q
		acks = append(acks, bus.Ack{Receipt: r, Accept: v == accepted, Reject: v == rejected})
	})
	send()
	ch.movedAt = ch.c.s.h.Now()
	ch.c.deliveries.Add(int64(ch.window.open-before) * unackedBytes)
}

// requeue serves basic.recover, which is no part of a transaction.
func (ch *channel) requeue(m *wire.Method) error {
	if !m.Requeue {
		return unsupported("requeue=false")
	}
	ch.c.locked(func() { ch.settle(ch.window.list, undecided, requeued) })
	return ch.reply(m, wire.Method{ID: wire.BasicRecoverOK}, ackFailure(ch.held.AwaitApplied(ch.c.Scope)))
}
