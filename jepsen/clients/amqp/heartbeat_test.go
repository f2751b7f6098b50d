//go:build integration

package amqp

import (
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

func TestTheProposedHeartbeatIsASetting(t *testing.T) {
	t.Parallel()
	for setting, want := range map[string]string{"7s": "7s", "1m": "1m0s", "0": "0s"} {
		// With a heartbeat of 0 in its URL, the client takes the broker's.
		conn, err := amqp.Dial(startServer(t, "", "--amqp-heartbeat", setting).url("guest") + "?heartbeat=0")
		check(t, err)
		equal(t, want, conn.Config.Heartbeat)
		check(t, conn.Close())
	}
}
