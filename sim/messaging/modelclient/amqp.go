package modelclient

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/sim/messaging/amqpconn"
	"github.com/weirmq/weir/sim/messaging/clientconn"
	"github.com/weirmq/weir/sim/messaging/model"
)

const (
	consumerTimeout = 1500 * time.Millisecond
	// timerLateness is how long a TTL, a delay or a consumer timeout may overrun without faults.
	timerLateness = 1500 * time.Millisecond
	// quietsPerOp is how many times Task.Quiet an operation may take while a TTL or a delay is pending.
	quietsPerOp = 4
)

type amqpDriver struct {
	*Program
	ledger *model.AMQPLedger
	conns  [model.Clients]*amqpConn
	// consumers has the tag of each client's consumer: its queue, a space and a number. RabbitMQ would charge a consumer
	// for the deliveries of an earlier one with the same tag.
	consumers [model.Clients]string
}

func (d *amqpDriver) hangUp(vanish bool) {
	for client, c := range d.conns {
		if c != nil && !vanish {
			c.HangUp()
		}
		d.conns[client] = nil
		d.ledger.Lost(client)
	}
}

func (d *amqpDriver) connect(client int) (err error) {
	if d.conns[client] == nil {
		d.conns[client], err = d.dialAMQP()
	}
	return err
}

func (d *amqpDriver) drop(client int) {
	d.conns[client].HangUp()
	d.conns[client] = nil
}

// perform sends an operation, and waits for its response. Its deliveries stay with the connection.
func (d *amqpDriver) perform(op *model.AMQPOp) (result model.AMQPResult, err error) {
	c := d.conns[op.Client]
	var response *amqpconn.Message
	switch op.Kind {
	case model.Publish:
		return d.publish(c, op.Messages)
	case model.Get:
		response, err = c.call(wire.Method{ID: wire.BasicGet, Queue: op.Queue.Name}, wire.BasicGetOK, wire.BasicGetEmpty)
		if err == nil && response.ID == wire.BasicGetOK {
			response.Consumer = op.Queue.Name // takeInbox finds the queue there
			c.Deliveries = append(c.Deliveries, *response)
		}
	case model.Consume:
		err = d.consume(op, 0)
	case model.PutPolicy, model.DeletePolicy:
		err = d.changePolicy(op)
	case model.Stall:
		err = d.stall(op)
	case model.Cancel:
		_, err = c.call(wire.Method{ID: wire.BasicCancel, Consumer: d.consumers[op.Client]})
	case model.Ack, model.Requeue, model.Reject:
		err = c.settle(op)
	case model.Disconnect:
		_, err = c.call(wire.Method{ID: wire.ConnectionClose})
	default:
		response, err = c.call(d.declaration(op))
		if err == nil && op.Kind != model.DeclareQueue {
			result.Count = int(response.Messages)
		}
	}
	return result, err
}

func (d *amqpDriver) publish(c *amqpConn, messages []model.Message) (result model.AMQPResult, _ error) {
	var frames []byte
	waiting := map[uint64]int{} // IDs by sequence number
	first := c.published + 1
	for i := range messages {
		frames = d.appendPublish(frames, &messages[i])
		c.published++
		waiting[c.published] = messages[i].ID
	}
	if err := c.Send(frames); err != nil {
		return result, err
	}
	for until := c.Deadline(); len(waiting) > 0; {
		m, err := c.await(until, wire.BasicAck, wire.BasicNack, wire.BasicReturn)
		if err != nil {
			return result, err
		}
		if m.ID == wire.BasicReturn {
			id, _ := d.identify(string(m.Body)) // the model finds a wrong one
			result.Returned = append(result.Returned, id)
			continue
		}
		for n := first; n <= m.Tag; n++ {
			if id, ok := waiting[n]; ok && (m.Multiple || n == m.Tag) {
				delete(waiting, n)
				if m.ID == wire.BasicNack {
					result.Nacked = append(result.Nacked, id)
				}
			}
		}
	}
	slices.Sort(result.Nacked)
	return result, nil
}

func (d *amqpDriver) consume(op *model.AMQPOp, timeout time.Duration) error {
	c, queue := d.conns[op.Client], op.Queue.Name
	if _, err := c.call(wire.Method{ID: wire.BasicQos, Prefetch: uint16(op.Prefetch)}); err != nil {
		return err
	}
	var a arguments
	a.number("x-priority", op.Priority)
	a.number("x-consumer-timeout", int(timeout.Milliseconds()))
	d.consumers[op.Client] = fmt.Sprint(queue, " ", len(d.log))
	_, err := c.call(wire.Method{ID: wire.BasicConsume, Queue: queue, Consumer: d.consumers[op.Client], Args: a.Table})
	return err
}

func (d *amqpDriver) stall(op *model.AMQPOp) error {
	c, began := d.conns[op.Client], d.rules.Now()
	if err := d.consume(op, consumerTimeout); err != nil {
		return err
	}
	m, err := c.await(d.Host.Now().Add(consumerTimeout/4), wire.ChannelClose)
	// Only a delivery starts the timeout.
	if errors.Is(err, clientconn.ErrSilent) && (len(c.Deliveries) > 0 || !d.rules.Faults) {
		m, err = c.await(d.Host.Now().Add(consumerTimeout+2*timerLateness), wire.ChannelClose)
	}
	switch waited := d.rules.Now() - began; {
	case errors.Is(err, clientconn.ErrSilent) && d.rules.Faults:
	case errors.Is(err, clientconn.ErrSilent):
		return model.Inexact(errors.New("the consumer has outlasted its timeout"))
	case err != nil:
		return err
	case m.Code != wire.PreconditionFailed || waited < consumerTimeout || len(c.Deliveries)+len(c.tags) == 0:
		return fmt.Errorf("%s closed a channel with %d deliveries after %v: %s", c.Addr, len(c.Deliveries), waited, m.Text)
	default:
		if err := c.Post(wire.Method{ID: wire.ChannelCloseOK}); err != nil {
			return err
		}
	}
	// The timeout may still close the channel first.
	_, err = c.call(wire.Method{ID: wire.ConnectionClose}, wire.ConnectionCloseOK, wire.ChannelClose)
	return err
}

// settle returns once the settlement is durable.
func (c *amqpConn) settle(op *model.AMQPOp) error {
	m := wire.Method{ID: wire.BasicNack, Tag: c.tags[op.Index], Multiple: op.Multiple, Requeue: op.Kind == model.Requeue}
	if op.Kind == model.Ack {
		m.ID = wire.BasicAck
	}
	if op.Multiple {
		c.tags = c.tags[op.Index+1:]
	} else {
		c.tags = slices.Delete(c.tags, op.Index, op.Index+1)
	}
	if err := c.Post(m); err != nil {
		return err
	}
	_, err := c.call(wire.Method{ID: wire.ChannelFlow, Active: true})
	return err
}

// takeInbox returns the deliveries that a client has got since the last call, once the ledger has judged them.
func (d *amqpDriver) takeInbox(client int) (list []model.Delivery, _ error) {
	c := d.conns[client]
	for _, m := range c.Deliveries {
		id, err := d.identify(string(m.Body))
		if err != nil {
			return nil, err
		}
		queue, _, _ := strings.Cut(m.Consumer, " ")
		delivery := model.Delivery{
			Client: client, ID: id, Queue: queue, Exchange: m.Exchange, Key: m.Key, Got: m.ID == wire.BasicGetOK,
			Redelivered: m.Redelivered, Death: lastDeath(&m),
		}
		d.note("  %s", model.Describe(delivery))
		d.Deliveries++
		if delivery.Death != "" {
			d.Moved++
		}
		if err := d.ledger.Delivered(delivery); err != nil {
			return nil, err
		}
		list = append(list, delivery)
		c.tags = append(c.tags, m.Tag)
	}
	c.Deliveries = nil
	return list, nil
}

func endsConnection(op *model.AMQPOp) bool {
	return op.Kind == model.Disconnect || op.Kind == model.Stall
}

func (d *amqpDriver) step() error {
	if err := d.collect(); err != nil {
		return err
	}
	return d.judge(d.ledger.Draw(d.Rand))
}

func (d *amqpDriver) drain() error {
	d.hangUp(false)
	for op := range d.ledger.Drain {
		if err := d.judge(op); err != nil {
			return err
		}
	}
	return owed(d.ledger.Owed())
}

// judge runs an operation under the ledger.
func (d *amqpDriver) judge(op model.AMQPOp) error {
	if err := d.connect(op.Client); err != nil {
		return err
	}
	d.note("%s at %s", model.Describe(op), d.conns[op.Client].Addr)
	d.ledger.Begin(op)
	result, failure := d.perform(&op)
	if failure != nil && !errors.Is(failure, ErrUnserved) {
		return failure
	}
	if failure == nil {
		d.sleep(d.Quiet)
	}
	err := d.report(op.Client)
	if failure != nil {
		d.note("  %v", failure)
		d.ledger.Abandon(op)
		d.ledger.Lost(op.Client)
	} else {
		d.note("  done %s", model.Describe(result))
		err = cmp.Or(err, d.ledger.End(op, result))
	}
	if failure != nil || endsConnection(&op) {
		d.drop(op.Client)
	}
	return cmp.Or(err, d.collect(), failure)
}

// collect reports what has arrived on each connection, and keeps it alive.
func (d *amqpDriver) collect() error {
	for client, c := range d.conns {
		if c == nil {
			continue
		}
		failure := d.poll(c)
		if failure == nil {
			failure = c.Send(wire.Frame{Type: wire.FrameHeartbeat}.Append(nil))
		}
		if err := d.report(client); err != nil {
			return err
		}
		if errors.Is(failure, ErrUnserved) {
			d.note("client %d: %v", client, failure)
			d.ledger.Lost(client)
			d.drop(client)
		} else if failure != nil {
			return failure
		}
	}
	return nil
}

func (d *amqpDriver) report(client int) error {
	_, err := d.takeInbox(client)
	return err
}
