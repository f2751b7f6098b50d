//go:build simulated

package typicalbugs

import (
	"context"
	"errors"
	"net"
	"net/url"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	"github.com/weirmq/weir/weirtest"
)

const (
	subscriberID = "worker"
	atMostOnce   = 0
	atLeastOnce  = 1
	// disconnectWait is in milliseconds.
	disconnectWait = 1000
)

func pahoOptions(p process, id string) *paho.ClientOptions {
	options := paho.NewClientOptions().AddBroker("tcp://" + p.world.ProtocolAddrs(weirtest.MQTT)[0]).SetClientID(id)
	return options.SetCustomOpenConnectionFn(func(broker *url.URL, _ paho.ClientOptions) (net.Conn, error) {
		return p.Dial("tcp", broker.Host)
	})
}

// await gives up on a token, because Paho completes none whose connection was lost under it.
func await(token paho.Token) error {
	if !token.WaitTimeout(20 * time.Second) {
		return errors.New("timed out")
	}
	return token.Error()
}

func withPaho(options *paho.ClientOptions, use func(paho.Client) error) error {
	client := paho.NewClient(options)
	defer client.Disconnect(disconnectWait)
	if err := await(client.Connect()); err != nil {
		return err
	}
	return use(client)
}

func createSession(_ context.Context, p process) error {
	return withPaho(pahoOptions(p, subscriberID).SetCleanSession(false), func(client paho.Client) error {
		return await(client.Subscribe(queueName, atLeastOnce, nil))
	})
}

// publishWithPaho has the bug that it publishes with QoS 0, whose token completes once the packet is written.
func publishWithPaho(_ context.Context, p process) error {
	if *bug {
		return publishMQTT(p, atMostOnce)
	}
	return publishMQTT(p, atLeastOnce)
}

func fillMQTT(_ context.Context, p process) error { return publishMQTT(p, atLeastOnce) }

func publishMQTT(p process, qos byte) error {
	// When Paho reconnects by itself, it completes the token of an unconfirmed message without an error, and keeps that
	// message only in this client's memory.
	return withPaho(pahoOptions(p, "producer").SetAutoReconnect(false), func(client paho.Client) error {
		return p.sendEach(func(job string) error { return await(client.Publish(queueName, qos, false, job)) })
	})
}

// subscribeWithPaho has the bug that it keeps the default, a clean session, and so misses what is sent while it
// connects again. The fix has a persistent session.
func subscribeWithPaho(ctx context.Context, p process) error { return subscribeMQTT(ctx, p, *bug) }

func drainMQTT(ctx context.Context, p process) error { return subscribeMQTT(ctx, p, false) }

func subscribeMQTT(ctx context.Context, p process, isClean bool) error {
	options := pahoOptions(p, subscriberID).SetCleanSession(isClean)
	options.SetDefaultPublishHandler(func(_ paho.Client, m paho.Message) { p.work(string(m.Payload())) })
	options.SetOnConnectHandler(func(client paho.Client) { client.Subscribe(queueName, atLeastOnce, nil) })
	return withPaho(options, func(paho.Client) error {
		<-ctx.Done()
		return nil
	})
}
