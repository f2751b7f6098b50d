package reference

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/cost"
)

func TestOnlyBrokersThatTimersPaceLackRequests(t *testing.T) {
	// In one steadyLength, timers make 150 objects of each kind, and half of a relay object's possible readers read it.
	steady := &Steady{WAL: cost.Requests{Put: 10}, Relay: cost.Requests{Put: 10, Get: 20}, Readers: 4}
	for name, c := range map[string]struct {
		scale                byteScale
		made                 []puts
		relayPuts, gets, wal float64
	}{
		"quiet":                    {1 << 15, []puts{{50, 40}}, 100, 150, 110},
		"busy":                     {1 << 15, []puts{{300, 200}}, 0, 300, 0},
		"one of each":              {1 << 15, []puts{{50, 40}, {300, 200}}, 100, 450, 110},
		"two objects for a record": {1 << 16, []puts{{300, 40}}, 300, 600, 110},
	} {
		e := newExtrapolation(steady, c.scale, Layout{}.fullObjectBytes())
		e.add(c.made, float64(2*len(c.made)))
		relay, wal := e.missing(10)
		require.Equal(t, cost.Requests{Put: c.relayPuts, Get: c.gets - 10, Delete: c.relayPuts}, relay, name)
		require.Equal(t, cost.Requests{Put: c.wal, Delete: c.wal}, wal, name)
	}
}
