package admin

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/manage"
)

func TestQueueCreate(t *testing.T) {
	weir, _ := startCLI(t)
	weir.Run("topic create orders")
	const jobs = "jobs --lease 2m --delay 5s --ttl 1d --dead-letter dead --max-receives 5"
	for _, c := range []struct{ arguments, want string }{
		{"dead", "created queue dead\n"},
		{jobs, "created queue jobs\n"},
		{jobs, "queue jobs already exists with these settings\n"},
		{"a.fifo b.fifo --fifo", "created queue a.fifo\ncreated queue b.fifo\n"},
	} {
		require.Equal(t, c.want, weir.Run("queue create "+c.arguments))
	}
	for _, c := range []struct{ arguments, want string }{
		{"", "at least 1 arg"},
		{"jobs", "exists with other settings"},
		{"jobs --lease 2m --delay 5s --ttl 1d --dead-letter dead --max-receives 6", "exists with other settings"},
		{"orders", "exists as a Kafka topic"},
		{"mqtt", "reserved"},
		{"x --fifo", "ends in .fifo; add that"},
		{"x.fifo", "add --fifo"},
		{"x --lease 0s", "--lease must be at least 1ms"},
		{"x --lease 13h", "lease"},
		{"x --delay 8d", "delay"},
		{"x --dead-letter dead", "only together"},
		{"x --max-receives 3", "only together"},
		{"x --dead-letter dead --max-receives -1", "at least 1"},
		{"x --dead-letter nowhere --max-receives 3", "nowhere"},
	} {
		weir.Fails("queue create "+c.arguments, c.want)
	}
	var queues []manage.Queue
	require.NoError(t, json.Unmarshal([]byte(weir.Run("queue list --json")), &queues))
	for i := range queues { // a new queue's leader may not have its counts yet
		queues[i].Visible, queues[i].InFlight, queues[i].Delayed = nil, nil, nil
	}
	require.Equal(t, []manage.Queue{
		{Queue: "a.fifo", Topic: "a.fifo", Type: "FIFO", Lease: 30},
		{Queue: "b.fifo", Topic: "b.fifo", Type: "FIFO", Lease: 30},
		{Queue: "dead", Topic: "dead", Type: "standard", Lease: 30},
		{Queue: "jobs", Topic: "jobs", Type: "standard", Lease: 120, Delay: 5, TTL: 86400, DeadLetter: "dead"},
	}, queues)
}
