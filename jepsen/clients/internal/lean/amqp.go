package lean

import (
	"context"
	"errors"
	"fmt"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/weirmq/weir/internal/bench/loadgen"
)

const amqpPrefetch = 500

// AMQP returns a driver that sends persistent messages with confirms to a new quorum queue. Each client has its own
// connection. The queue is deleted after the run, so that the next one finds no backlog.
func AMQP(l Load) loadgen.Driver {
	return loadgen.NewDriver(func(c *loadgen.Clients) (publishers []loadgen.Producer, _ error) {
		admin, err := openChannel(c, l.Addr)
		if err != nil {
			return nil, err
		}
		queue := fmt.Sprint("bench-", time.Now().UnixNano())
		if _, err := admin.QueueDeclare(queue, true, false, false, false, amqp.Table{"x-queue-type": "quorum"}); err != nil {
			return nil, err
		}
		c.Defer(func() { _, _ = admin.QueueDelete(queue, false, false, false) }) // it only frees space
		for range l.Consumers {
			if err := startAMQPConsumer(c, l.Addr, queue); err != nil {
				return nil, err
			}
		}
		for range l.Senders {
			ch, err := openChannel(c, l.Addr)
			if err != nil {
				return nil, err
			}
			publishers = append(publishers, &amqpPublisher{rec: c.Recorder, ch: ch, queue: queue, batch: l.Batch})
		}
		return publishers, nil
	})
}

func openChannel(c *loadgen.Clients, addr string) (*amqp.Channel, error) {
	conn, err := amqp.Dial("amqp://" + addr)
	if err != nil {
		return nil, err
	}
	c.Defer(func() { _ = conn.Close() })
	ch, err := conn.Channel()
	if err != nil {
		return nil, err
	}
	return ch, ch.Confirm(false)
}

func startAMQPConsumer(c *loadgen.Clients, addr, queue string) error {
	ch, err := openChannel(c, addr)
	if err != nil {
		return err
	}
	if err := ch.Qos(amqpPrefetch, 0, false); err != nil {
		return err
	}
	deliveries, err := ch.Consume(queue, "", false, false, false, false, nil)
	if err != nil {
		return err
	}
	c.Repeat(func() error {
		d, open := <-deliveries
		if !open {
			return errors.New("the deliveries have stopped")
		}
		c.ReceivedBody(d.Body)
		return d.Ack(false)
	})
	return nil
}

// amqpPublisher sends each message at once, and waits for the confirms after each batch.
type amqpPublisher struct {
	rec         *loadgen.Recorder
	ch          *amqp.Channel
	queue       string
	batch       int
	unconfirmed []unconfirmed
}

type unconfirmed struct {
	scheduled time.Duration
	confirm   *amqp.DeferredConfirmation
}

func (p *amqpPublisher) Send(ctx context.Context, m loadgen.Message) {
	message := amqp.Publishing{DeliveryMode: amqp.Persistent, Body: m.Body()}
	confirm, err := p.ch.PublishWithDeferredConfirm("", p.queue, false, false, message)
	if err != nil {
		p.rec.Published(m.Scheduled, err)
		return
	}
	p.unconfirmed = append(p.unconfirmed, unconfirmed{m.Scheduled, confirm})
	if len(p.unconfirmed) >= p.batch {
		p.Flush(ctx)
	}
}

func (p *amqpPublisher) Flush(ctx context.Context) {
	for _, u := range p.unconfirmed {
		stored, err := u.confirm.WaitContext(ctx)
		if err == nil && !stored {
			err = errors.New("a message was not confirmed")
		}
		p.rec.Published(u.scheduled, err)
	}
	p.unconfirmed = p.unconfirmed[:0]
}
