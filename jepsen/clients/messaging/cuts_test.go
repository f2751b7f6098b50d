//go:build integration && kafka

package messaging

import (
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// serviceBound is the cluster's lease and ten seconds.
const serviceBound = 13 * time.Second

// awaitSenders requires that each sender that matters gets a message confirmed that it has sent after a time.
func (f *flows) awaitSenders(what string, sentAfter time.Time, matters func(sender string) bool) {
	f.t.Helper()
	began := time.Now()
	for name := range f.confirmedAt.Range {
		sender := name.(string)
		for at, _ := f.confirmedAt.Load(name); matters(sender) && at.(time.Time).Before(sentAfter); {
			if time.Since(began) > serviceBound {
				f.t.Fatalf("%s: %s is not served within %v", what, sender, serviceBound)
			}
			time.Sleep(20 * time.Millisecond)
			at, _ = f.confirmedAt.Load(name)
		}
	}
	f.t.Logf("%s: all are served after %v", what, time.Since(began))
}

func TestClientsAreServedWhileCutsLast(t *testing.T) { testEachWAL(t, testCuts) }

func testCuts(t *testing.T, wal string) {
	f, stop := startFlows(t, wal)
	f.awaitProgress()
	f.moveAllTo(3)
	f.awaitProgress()

	f.Cut("2", "3", false)
	f.awaitSenders("one link is cut", time.Now(), func(string) bool { return true })

	idle, err := dialAMQP(f.Nodes()[2].AMQP)
	check(t, err)
	closed := idle.conn.NotifyClose(make(chan *amqp.Error, 1))
	f.Cut("1", "3", false)
	// Only the MQTT clients know other brokers. The senders of the other protocols are named after their node.
	const lease = 3 * time.Second
	f.awaitSenders("the leader is cut off", time.Now().Add(lease), func(sender string) bool {
		return strings.HasPrefix(sender, "qos") || !strings.HasSuffix(sender, "-3")
	})
	select {
	case reason := <-closed:
		if reason.Code != amqp.ConnectionForced {
			t.Errorf("an idle AMQP connection was closed with %v", reason)
		}
	case <-time.After(serviceBound):
		t.Error("an idle AMQP client stays on the broker that is cut off")
	}
	f.Net.Heal()
	f.awaitProgress()
	stop()
}
