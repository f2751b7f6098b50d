package rocketmq

import (
	"errors"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	pb "github.com/weirmq/weir/broker/messaging/rocketmqpb"
	"github.com/weirmq/weir/internal/host"
)

const (
	// These are the limits of RocketMQ's proxy.
	pollMax                    = 20 * time.Second
	invisibleMin, invisibleMax = 10 * time.Second, 12 * time.Hour

	// pollMargin is how long before its client's deadline a long poll ends, so that no message is leased to a client that
	// has given up.
	pollMargin = time.Second
	// receiveMax and receiveBytesMax limit the messages and bytes of a response. The first message is sent even if it is
	// larger.
	receiveMax, receiveBytesMax = 1000, 1 << 20
	filterBytesMax              = 8 << 10

	// joinedMax is how many groups a connection remembers having created.
	joinedMax = 256
)

// membership is a client's use of a group on a topic. The principal fixes the tenant.
type membership struct{ principal, topic, group string }

// join creates a consumer group, unless the connection has done so and again is false. The group's progress lasts as
// long as its topic.
func (k *call) join(sc *host.Scope, q bus.Queue, again bool) error {
	key := membership{k.client.Principal, q.Name, q.Group}
	k.mu.Lock()
	joined := k.joined[key]
	k.mu.Unlock()
	if joined && !again {
		return nil
	}
	if err := k.queues.CreateGroup(sc, q, 0); err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.joined) >= joinedMax {
		clear(k.joined)
	}
	k.joined[key] = true
	return nil
}

func filterOf(f *pb.FilterExpression) (bus.Filter, error) {
	switch expression := strings.TrimSpace(f.GetExpression()); {
	case f.GetType() == pb.FilterType_SQL:
		return sqlFilterOf(f.Expression)
	case f.GetType() != pb.FilterType_TAG && f.GetType() != pb.FilterType_FILTER_TYPE_UNSPECIFIED:
		return bus.Filter{}, unsupported("filters of type " + f.Type.String())
	case expression == "" || expression == "*":
		return bus.Filter{}, nil
	case len(f.Expression) > filterBytesMax:
		return bus.Filter{}, refuse(pb.Code_ILLEGAL_FILTER_EXPRESSION, "a filter has at most %d bytes", filterBytesMax)
	}
	if _, err := compileTags(f.Expression); err != nil {
		return bus.Filter{}, refuse(pb.Code_ILLEGAL_FILTER_EXPRESSION, "invalid filter %.100q: %s", f.Expression, err)
	}
	return bus.Filter{Kind: tagFilter, Expression: strings.TrimSpace(f.Expression)}, nil
}

func invisibleTime(t *pb.Time, least time.Duration) (time.Duration, error) {
	ms := millisOf(t)
	if ms < least.Milliseconds() || ms > invisibleMax.Milliseconds() {
		return 0, refuse(pb.Code_ILLEGAL_INVISIBLE_TIME, "the invisible duration is %d ms; it must be from %v to %v", ms,
			least, invisibleMax)
	}
	return time.Duration(ms) * time.Millisecond, nil
}

// wanted returns what a request asks of its group.
func (k *call) wanted(r *pb.ReceiveMessageRequest) (_ bus.Receive, err error) {
	if r.BatchSize < 1 {
		return bus.Receive{}, refuse(pb.Code_BAD_REQUEST, "the batch size must be at least 1")
	}
	lease, wait, most := bus.RenewedLease, pollMax, pushBatch
	if !r.AutoRenew {
		most = receiveMax
		lease, err = invisibleTime(r.InvisibleDuration, invisibleMin)
	}
	if r.LongPollingTimeout != nil {
		wait = time.Duration(min(max(millisOf(r.LongPollingTimeout), 0), pollMax.Milliseconds())) * time.Millisecond
	}
	if until := k.sc.Until(); until != 0 {
		wait = max(0, min(wait, until.Sub(k.h.Now())-pollMargin))
	}
	return bus.Receive{
		Max: min(int(r.BatchSize), most), MaxBytes: receiveBytesMax, Lease: &lease, Wait: &wait,
		OnePerKey: r.AutoRenew, // a push consumer gives the messages of a response to several threads
	}, err
}

// poll is what a receive keeps of its request while it waits. The request's memory is released by then, so poll holds
// only fields whose size has been checked.
type poll struct {
	topic  *pb.Resource
	queue  bus.Queue // without the filter
	filter bus.Filter
	want   bus.Receive
	push   *pushConsumer // nil for a simple consumer
	attempt
}

func (k *call) readPoll() (p *poll, err error) {
	var r pb.ReceiveMessageRequest
	if err := k.read(&r, onlyRequest); err != nil {
		return nil, err
	}
	defer k.release()
	p = &poll{topic: r.MessageQueue.GetTopic()}
	if p.queue, err = queueOf(p.topic, r.Group); err != nil {
		return nil, err
	}
	if p.want, err = k.wanted(&r); err != nil {
		return nil, err
	}
	p.filter, err = filterOf(r.FilterExpression)
	if err != nil || !r.AutoRenew {
		return p, err
	}
	return p, k.beginPush(p, r.MessageQueue.Id, r.AttemptId)
}

// receiveMessage responds with a status, the messages and the time.
func (k *call) receiveMessage() error {
	p, err := k.readPoll()
	if err != nil {
		return err
	}
	// Refuse while too many responses wait to be written. A leader on another broker cannot see them pile up here.
	if k.memory.Unsent() > k.gateway.Memory.Size() {
		return errBusy
	}
	group := k.client.Namespace.Add(p.queue.Group)
	if err := k.refusePaused(group); err != nil {
		return err
	}
	deliveries, err := k.await(p)
	if err != nil {
		return err
	}
	if err := k.refusePaused(group); err != nil { // it may have been paused during the wait
		k.giveBack(p, deliveries)
		return err
	}
	if len(deliveries) == 0 && k.nc.Suspended() {
		return errBusy // an empty response would say that there is no message
	}
	// Renewals begin before the response, which an acknowledgement may follow at once.
	if k.sc.Err() != nil || !k.renew(p, deliveries) {
		k.giveBack(p, deliveries)
		deliveries = nil
	}
	status := statusOf(nil)
	if len(deliveries) == 0 {
		status = &pb.Status{Code: pb.Code_MESSAGE_NOT_FOUND, Message: "no new message"}
	}
	responses := append(make([]proto.Message, 0, len(deliveries)+2), &pb.ReceiveMessageResponse{Status: status})
	for i := range deliveries {
		responses = append(responses, &pb.ReceiveMessageResponse{Message: messageOf(p.topic, p.queue.Group, &deliveries[i])})
	}
	responses = append(responses, &pb.ReceiveMessageResponse{DeliveryTimestamp: timeOf(k.h.Wall().UnixMilli())})
	if err := k.write(responses...); err != nil {
		k.giveBack(p, deliveries)
		return err
	}
	k.nc.Counters.MessagesOut.Add(int64(len(deliveries)))
	return nil
}

// await returns the first messages that appear.
func (k *call) await(p *poll) ([]bus.Delivery, error) {
	q, want, until := p.queue, p.want, k.h.Now().Add(*p.want.Wait)
	q.Filter, want.Wait = p.filter, new(time.Duration(0))
	for {
		deliveries, err := k.lease(q, want)
		failed := err != nil && !errors.Is(err, bus.ErrOverLimit)
		if len(deliveries) > 0 || failed || !k.queues.Await(k.sc, q, until) || p.push.isTerminated() {
			return deliveries, err
		}
	}
}

// lease receives messages without waiting for any. It runs in the broker's scope and not the call's: if a canceled call
// interrupted it, nobody would learn the receipts to give back, and the messages would stay hidden.
func (k *call) lease(q bus.Queue, want bus.Receive) ([]bus.Delivery, error) {
	sc, cancel := k.gateway.Supervisor.Root.Child(k.h.Now().Add(callMax))
	defer cancel()
	for again := false; ; again = true {
		if err := k.join(sc, q, again); err != nil {
			return nil, err
		}
		deliveries, err := k.queues.Receive(sc, q, want)
		if again || !errors.Is(err, bus.ErrNotFound) { // a group is deleted with its topic, which may exist again
			return deliveries, err
		}
	}
}

// giveBack undoes deliveries whose response has not been sent.
func (k *call) giveBack(p *poll, deliveries []bus.Delivery) {
	acks := make([]bus.Ack, len(deliveries))
	for i := range deliveries {
		acks[i] = bus.Ack{Receipt: deliveries[i].Receipt, Return: true}
	}
	leases := k.queues.NewLeases()
	if p.push != nil {
		leases = p.push.leases
		k.forgetAttempt(p)
	}
	leases.Settle(p.queue, acks...)
}

// settle applies an acknowledgement to each receipt handle, and returns their statuses.
func (k *call) settle(topic, group *pb.Resource, ack bus.Ack, handles ...string) ([]*pb.Status, error) {
	q, err := queueOf(topic, group)
	if err != nil {
		return nil, err
	}
	statuses := make([]*pb.Status, len(handles))
	var acks []bus.Ack
	for i, handle := range handles {
		if ack.Receipt, err = receiptOf(q.Group, handle); err != nil {
			statuses[i] = k.failed(err)
			continue
		}
		acks = append(acks, ack)
	}
	if push := k.pushConsumer(); push != nil { // a renewal must not undo a retry's delay
		if err := push.leases.Forget(k.sc, q, acks...); err != nil {
			return nil, err
		}
	}
	errs, err := k.queues.Settle(k.sc, q, acks)
	if err != nil {
		return nil, err
	}
	for i := range statuses {
		if statuses[i] != nil {
			continue
		}
		if errors.Is(errs[0], bus.ErrNotFound) { // the group has expired; clients would retry after any other code
			errs[0] = bus.ErrReceipt
		}
		statuses[i], errs = k.outcome(errs[0]), errs[1:]
	}
	return statuses, nil
}

func (k *call) ackMessage(r *pb.AckMessageRequest) (proto.Message, error) {
	if len(r.Entries) == 0 || len(r.Entries) > receiveMax {
		return nil, refuse(pb.Code_BAD_REQUEST, "a request has 1 to %d acknowledgements", receiveMax)
	}
	handles := make([]string, len(r.Entries))
	for i, e := range r.Entries {
		handles[i] = e.ReceiptHandle
	}
	statuses, err := k.settle(r.Topic, r.Group, bus.Ack{Accept: true}, handles...)
	if err != nil {
		return nil, err
	}
	response := &pb.AckMessageResponse{Status: overall(statuses)}
	for i, e := range r.Entries {
		response.Entries = append(response.Entries,
			&pb.AckMessageResultEntry{MessageId: e.MessageId, ReceiptHandle: e.ReceiptHandle, Status: statuses[i]})
	}
	return response, nil
}

// changeInvisibleDuration extends a lease, or delays a retry. Even a refusal includes the receipt handle, because
// clients replace their handle with the response's before they look at its status.
func (k *call) changeInvisibleDuration(r *pb.ChangeInvisibleDurationRequest) (proto.Message, error) {
	response := &pb.ChangeInvisibleDurationResponse{ReceiptHandle: r.ReceiptHandle}
	var statuses []*pb.Status
	hide, err := invisibleTime(r.InvisibleDuration, 0)
	if r.Suspend {
		err = unsupported("retries that do not count as an attempt (suspend)")
	}
	if err == nil {
		statuses, err = k.settle(r.Topic, r.Group, bus.Ack{Hide: hide}, r.ReceiptHandle)
	}
	if err != nil {
		statuses = []*pb.Status{k.failed(err)}
	}
	response.Status = statuses[0]
	return response, nil
}

func (k *call) forwardToDeadLetters(r *pb.ForwardMessageToDeadLetterQueueRequest) (proto.Message, error) {
	statuses, err := k.settle(r.Topic, r.Group, bus.Ack{Reject: true}, r.ReceiptHandle)
	if err != nil {
		return nil, err
	}
	return &pb.StatusResponse{Status: statuses[0]}, nil
}
