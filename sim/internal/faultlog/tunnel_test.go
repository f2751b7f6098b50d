package faultlog

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/host"
)

func TestRoutingExcusesOnlyItsOwnConnections(t *testing.T) {
	relay := Fault{Kind: Relay, Machine: "entry"}
	change := Fault{Kind: Reroute, Machine: "entry", Peer: "target"}
	closing := Fault{Kind: Reroute, Machine: "target", Peer: "client"}
	for _, c := range []struct {
		fault     Fault
		request   Request
		explained bool
	}{
		{relay, Request{Symptom: TimedOut, Entry: "entry"}, true},
		{relay, Request{Symptom: TimedOut, Entry: "other"}, false},
		{relay, Request{Symptom: Disconnected, Entry: "entry"}, false},
		{change, Request{Symptom: Disconnected, Entry: "entry"}, true},
		{change, Request{Symptom: Disconnected, Entry: "entry", Since: host.Time(3 * time.Second)}, false},
		{change, Request{Symptom: Refused, Entry: "entry"}, false},
		{change, Request{Symptom: Disconnected}, false},
		{closing, Request{Symptom: Disconnected}, true},
		{closing, Request{Symptom: Disconnected, Entry: "entry"}, false},
		{Fault{Kind: Link, Machine: "client", Peer: "entry"}, Request{Symptom: TimedOut, Entry: "entry"}, true},
		{Fault{Kind: Link, Machine: "client", Peer: "target"}, Request{Symptom: TimedOut, Entry: "entry"}, false},
	} {
		var l Log
		l.Add(c.fault)
		c.request.Client, c.request.Broker = "client", "target"
		_, explained := l.Explain(c.request, Deployment{Lease: time.Second, Clients: []string{"client"}})
		require.Equal(t, c.explained, explained, "%v, %+v", c.fault, c.request)
	}
}
