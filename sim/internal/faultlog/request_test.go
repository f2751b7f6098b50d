package faultlog

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/host"
)

func TestAFaultExplainsOnlyWhatItCanCause(t *testing.T) {
	const second = host.Time(time.Second)
	during := func(kind Kind, machine, peer string) Fault {
		return Fault{Kind: kind, Machine: machine, Peer: peer, From: 99 * second, Until: 101 * second}
	}
	step := func(kind fault.Kind, at host.Time, length time.Duration) Fault {
		return FromStep(fault.Step{Kind: kind, Target: "n1:wal", For: length}, at, "n1")
	}
	for _, tc := range []struct {
		name      string
		fault     Fault
		symptom   Symptom
		explained bool
	}{
		{"no fault", Fault{}, Refused, false},
		{"another broker is down", during(Down, "n2", ""), Refused, true},
		{"it has just returned", Fault{Kind: Down, Machine: "n2", Until: 95 * second}, Refused, true},
		{"it returned long ago", Fault{Kind: Down, Machine: "n2", Until: 80 * second}, Refused, false},
		{"the client's link breaks a connection", during(Link, "clients", "n1"), Disconnected, true},
		{"but causes no refusal", during(Link, "clients", "n1"), Refused, false},
		{"its link to another broker", during(Link, "clients", "n2"), Disconnected, false},
		{"another client's link", during(Link, "far", "n1"), TimedOut, false},
		{"a repeated packet", during(Repeat, "n1", "n2"), Refused, false},
		{"an old feature level, for Kafka", during(OldLevel, "", ""), Refused, false},
		{"the store is away", during(Store, "", ""), TimedOut, true},
		{"a sync took a moment", step(fault.DiskSlow, 99*second, 20*time.Millisecond), Refused, false},
		{"a sync took a second", step(fault.DiskSlow, 99*second, time.Second), Refused, true},
		{"a read has just failed", step(fault.ReadError, 99*second, 0), Refused, true},
		{"the process survived that long ago", step(fault.ReadError, 50*second, 0), Refused, false},
		{"a move is under way", during(Move, "n2", ""), Refused, true},
		{"a move hangs for no reason", Fault{Kind: Move, Machine: "n2", From: second, Until: Ongoing}, Refused, false},
		{"a repeated request fences its client", during(Repeat, "clients", "n1"), Evicted, true},
		{"the store fences no client", during(Store, "", ""), Evicted, false},
		{"a node was lost for good long ago", Fault{Kind: Down, Machine: "lost", Until: Ongoing}, Refused, false},
	} {
		l := Log{Lost: func(machine string) bool { return machine == "lost" }}
		l.Add(tc.fault)
		_, explained := l.Explain(Request{Symptom: tc.symptom, Client: "clients", Broker: "n1", Since: 100 * second},
			Deployment{Lease: 2 * time.Second, Clients: []string{"clients", "far"}})
		require.Equal(t, tc.explained, explained, tc.name)
	}
}
