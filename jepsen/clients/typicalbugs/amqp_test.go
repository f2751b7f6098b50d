//go:build simulated

package typicalbugs

import (
	"context"
	"errors"
	"time"

	"github.com/ThreeDotsLabs/watermill"
	watermillamqp "github.com/ThreeDotsLabs/watermill-amqp/v3/pkg/amqp"
	"github.com/ThreeDotsLabs/watermill/message"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/weirmq/weir/weirtest"
)

var errDeliveriesEnded = errors.New("the deliveries have ended")

func amqpQueue(consume func(context.Context, process) error) clients {
	fill := func(ctx context.Context, p process) error { return publishAMQP(ctx, p, true) }
	return clients{declareQueue, fill, consume}
}

func amqpURL(p process) string { return "amqp://" + p.world.ProtocolAddrs(weirtest.AMQP)[0] }

func withChannel(p process, use func(*amqp.Channel) error) error {
	conn, err := amqp.DialConfig(amqpURL(p), amqp.Config{Dial: p.Dial})
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }() // it is usually broken by now
	channel, err := conn.Channel()
	if err != nil {
		return err
	}
	return use(channel)
}

func declareQueue(_ context.Context, p process) error {
	return withChannel(p, func(channel *amqp.Channel) error {
		_, err := channel.QueueDeclare(queueName, true, false, false, false, nil)
		return err
	})
}

// publishWithAMQP has the bug that it takes a publish without an error for a stored message. The fix awaits confirms.
func publishWithAMQP(ctx context.Context, p process) error { return publishAMQP(ctx, p, !*bug) }

func publishAMQP(ctx context.Context, p process, isConfirmed bool) error {
	return withChannel(p, func(channel *amqp.Channel) error {
		if isConfirmed {
			if err := channel.Confirm(false); err != nil {
				return err
			}
		}
		return p.sendEach(func(job string) error {
			publishing := amqp.Publishing{Body: []byte(job), DeliveryMode: amqp.Persistent}
			confirmation, err := channel.PublishWithDeferredConfirmWithContext(ctx, "", queueName, false, false, publishing)
			if err == nil && isConfirmed && !confirmation.Wait() {
				return errors.New("the broker has not confirmed the message")
			}
			return err
		})
	})
}

// consumeWithAMQP has the bug that it consumes with auto-ack. The fix acknowledges after the work.
func consumeWithAMQP(ctx context.Context, p process) error { return consumeAMQP(ctx, p, *bug) }

func drainAMQP(ctx context.Context, p process) error { return consumeAMQP(ctx, p, false) }

func consumeAMQP(ctx context.Context, p process, isAutoAck bool) error {
	return withChannel(p, func(channel *amqp.Channel) error {
		deliveries, err := channel.ConsumeWithContext(ctx, queueName, "", isAutoAck, false, false, false, nil)
		if err != nil {
			return err
		}
		for delivery := range deliveries {
			p.work(string(delivery.Body))
			if !isAutoAck {
				_ = delivery.Ack(false) // the job is otherwise done again, which is allowed
			}
		}
		return errDeliveriesEnded
	})
}

func watermillConfig(p process) watermillamqp.Config {
	config := watermillamqp.NewDurableQueueConfig(amqpURL(p))
	config.Connection.AmqpConfig = &amqp.Config{Dial: p.Dial}
	return config
}

// subscribeWithWatermill has the bug that it acknowledges a message first. The fix does so after the work.
func subscribeWithWatermill(ctx context.Context, p process) error {
	subscriber, err := watermillamqp.NewSubscriber(watermillConfig(p), watermill.NopLogger{})
	if err != nil {
		return err
	}
	defer func() { _ = subscriber.Close() }() // what it has not acknowledged is delivered again
	messages, err := subscriber.Subscribe(ctx, queueName)
	if err != nil {
		return err
	}
	for m := range messages {
		if *bug {
			m.Ack()
		}
		p.work(string(m.Payload))
		m.Ack()
	}
	return errDeliveriesEnded
}

// publishWithWatermill has the bug that it keeps the default, which asks for no confirms. It retries every error.
func publishWithWatermill(_ context.Context, p process) error {
	config := watermillConfig(p)
	config.Publish.ConfirmDelivery = !*bug
	publisher, err := watermillamqp.NewPublisher(config, watermill.NopLogger{})
	if err != nil {
		return err
	}
	defer func() { _ = publisher.Close() }() // every publish has returned
	return p.sendEach(func(job string) error {
		for publisher.Publish(queueName, message.NewMessage(job, []byte(job))) != nil {
			time.Sleep(retryPause) // the publisher connects again by itself
		}
		return nil
	})
}
