// Command worker takes jobs from an AMQP queue and publishes a result for each, and must not lose a job.
//
// With -bug, it acknowledges a job as soon as it has it. If its connection then breaks before the result is confirmed,
// the broker has no reason to deliver the job again.
package main

import (
	"context"
	"errors"
	"flag"
	"log"
	"net"
	"os"
	"os/signal"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

var bug = flag.Bool("bug", false, "acknowledge a job before its result is confirmed")

func main() {
	url := flag.String("url", "amqp://localhost:5672", "the address of a broker")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	work(ctx, *url, net.Dial)
}

// jobTime is how long the work on one job takes.
const jobTime = 200 * time.Millisecond

// work connects again whenever its connection breaks, until ctx ends.
func work(ctx context.Context, url string, dial func(network, addr string) (net.Conn, error)) {
	for ctx.Err() == nil {
		conn, err := amqp.DialConfig(url, amqp.Config{Dial: dial})
		if err == nil {
			err = workOn(ctx, conn)
			_ = conn.Close() // it is usually broken by now
		}
		log.Printf("the worker has no connection: %v", err)
		time.Sleep(time.Second)
	}
}

func workOn(ctx context.Context, conn *amqp.Connection) error {
	channel, err := openChannel(conn)
	if err != nil {
		return err
	}
	jobs, err := channel.ConsumeWithContext(ctx, "jobs", "worker", false, false, false, false, nil)
	if err != nil {
		return err
	}
	for job := range jobs {
		if *bug {
			acknowledge(job)
		}
		time.Sleep(jobTime)
		if err := publish(ctx, channel, "results", job.Body); err != nil {
			return err
		}
		log.Printf("published the result of %s", job.Body)
		if !*bug {
			acknowledge(job)
		}
	}
	return errors.New("the deliveries have ended")
}

// acknowledge may fail: the job is then delivered again, which is allowed.
func acknowledge(job amqp.Delivery) {
	if job.Ack(false) == nil {
		log.Printf("acknowledged %s", job.Body)
	}
}

// openChannel returns a channel with publisher confirms, on which both queues exist.
func openChannel(conn *amqp.Connection) (*amqp.Channel, error) {
	channel, err := conn.Channel()
	if err != nil {
		return nil, err
	}
	for _, queue := range []string{"jobs", "results"} {
		if _, err := channel.QueueDeclare(queue, true, false, false, false, nil); err != nil {
			return nil, err
		}
	}
	return channel, errors.Join(channel.Qos(1, 0, false), channel.Confirm(false))
}

// publish returns once the broker has stored the message.
func publish(ctx context.Context, channel *amqp.Channel, queue string, body []byte) error {
	message := amqp.Publishing{Body: body, DeliveryMode: amqp.Persistent}
	confirmation, err := channel.PublishWithDeferredConfirmWithContext(ctx, "", queue, false, false, message)
	if err == nil && !confirmation.Wait() {
		err = errors.New("the broker has not confirmed the message")
	}
	return err
}
