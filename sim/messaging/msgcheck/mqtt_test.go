package msgcheck

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/sim/check/terms"
)

// The connections, messages and deliveries of validMQTT.
const (
	subFirst, pubFirst, pubSecond, visitorConn, subSecond       = 0, 1, 2, 3, 4
	delayedWill, lostWill, heat1, heat2, state1, state2, marker = 0, 1, 2, 3, 4, 5, 6
	gotHeat1, gotWill, gotState, gotMarker, gotHeat2            = 0, 1, 2, 3, 4
)

// validMQTT has a subscriber and a publisher that each resume their session, and a visitor that gets a retained value.
// The value of each message is its index plus one.
func validMQTT() *MQTTHistory {
	const expiry = 10_000
	h := &MQTTHistory{
		Connections: []MQTTConnection{
			{Client: "sub", Expiry: expiry, Call: 1, Return: 2},
			{Client: "pub", Expiry: expiry, Call: 10, Return: 11},
			{Client: "pub", Expiry: expiry, Call: 30, Return: 31, Present: true},
			{Client: "visitor", Clean: true, Call: 60, Return: 61},
			{Client: "sub", Expiry: expiry, Call: 80, Return: 81, Present: true, Drained: 90},
		},
		Publishes: []MQTTPublish{
			{Topic: "will/sub", QoS: 1, Will: true, Delay: 1000, Connections: []int{subFirst}, Call: 1},
			{Topic: "will/pub", QoS: 1, Will: true, Connections: []int{pubFirst}, Call: 10},
			{Topic: "plant/heat", QoS: 2, Connections: []int{pubFirst}, Call: 20, Return: 21},
			{Topic: "plant/heat", QoS: 2, Connections: []int{pubFirst, pubSecond}, Call: 25, Return: 32},
			{Topic: "state", QoS: 1, Retain: true, Connections: []int{pubSecond}, Call: 40, Return: 41},
			{Topic: "state", QoS: 1, Retain: true, Connections: []int{pubSecond}, Call: 50, Return: 51},
			{Topic: "state", QoS: 1, Connections: []int{pubSecond}, Call: 70, Return: 71},
		},
		Subscriptions: []MQTTSubscription{
			{Connection: subFirst, Filter: "plant/#", QoS: 2, Call: 3, Return: 4},
			{Connection: subFirst, Filter: "will/+", QoS: 1, Call: 5, Return: 6},
			{Connection: visitorConn, Filter: "state", QoS: 1, Call: 62, Return: 63},
		},
		Logs: make([][]MQTTRecord, 1),
	}
	for i := range h.Publishes {
		h.Publishes[i].Value = Value(i + 1)
		if i != delayedWill {
			h.Logs[0] = append(h.Logs[0], MQTTRecord{Value: Value(i + 1), Topic: h.Publishes[i].Topic, At: 100})
		}
	}
	h.deliver(subFirst, heat1, 22)
	h.deliver(subFirst, lostWill, 33)
	h.deliver(visitorConn, state2, 64).Retained = true
	h.deliver(visitorConn, marker, 72)
	h.deliver(subSecond, heat2, 82)
	return h
}

func (h *MQTTHistory) deliver(connection, message int, at int64) *MQTTDelivery {
	p := &h.Publishes[message]
	d := MQTTDelivery{Connection: connection, Value: p.Value, Topic: p.Topic, QoS: p.QoS, At: at}
	h.Deliveries = append(h.Deliveries, d)
	return &h.Deliveries[len(h.Deliveries)-1]
}

func (h *MQTTHistory) undeliver(i int) { h.Deliveries = slices.Delete(h.Deliveries, i, i+1) }

func (h *MQTTHistory) store(message int) {
	p := &h.Publishes[message]
	h.Logs[0] = append(h.Logs[0], MQTTRecord{Value: p.Value, Topic: p.Topic, At: 100})
}

func (h *MQTTHistory) unstore(message int) {
	h.Logs[0] = slices.DeleteFunc(h.Logs[0], func(r MQTTRecord) bool { return r.Value == h.Publishes[message].Value })
}

// followWithExpiration has the Kafka consumer read a copy of a message at each time, while producers expire after 50.
func (h *MQTTHistory) followWithExpiration(message int, times ...int64) {
	p := &h.Publishes[message]
	h.ProducerExpiration = 50
	for _, at := range times {
		h.Tail = append(h.Tail, MQTTRecord{Value: p.Value, Topic: p.Topic, At: at})
	}
}

func (h *MQTTHistory) request(s MQTTSubscription) { h.Subscriptions = append(h.Subscriptions, s) }

type mqttCase struct {
	name   string
	want   ViolationKind // "" if the history stays valid
	change func(*MQTTHistory)
}

func runMQTTCases(t *testing.T, cases []mqttCase) {
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			h := validMQTT()
			c.change(h)
			v := CheckMQTT(h)
			require.Equal(t, c.want == "", len(v.Violations) == 0, "%v", v)
			for _, violation := range v.Violations {
				require.Equal(t, c.want, violation.Kind, "%v", v)
			}
		})
	}
}

func TestMQTTSharedRepeats(t *testing.T) {
	// The subscriber has a message since 22, and a second member gets it at 66. Later the first gets the marker.
	repeat := func(h *MQTTHistory, holderLasts bool, faults ...QueueInterruption) {
		h.Interruptions = append([]QueueInterruption{}, faults...)
		h.Subscriptions[0].Filter = "$share/g/plant/#"
		h.request(MQTTSubscription{Connection: visitorConn, Filter: "$share/g/plant/#", QoS: 2, Call: 64, Return: 65})
		h.deliver(visitorConn, heat1, 66)
		if holderLasts {
			h.request(MQTTSubscription{Connection: subFirst, Filter: "state", QoS: 1, Call: 67, Return: 68})
			h.deliver(subFirst, marker, 73)
			h.deliver(subFirst, state2, 69).Retained = true
		}
	}
	crashAt := func(at int64) QueueInterruption { return QueueInterruption{Fault: "crash", From: at, Until: at} }
	runMQTTCases(t, []mqttCase{
		{"the holder's connection can have ended", "", func(h *MQTTHistory) { repeat(h, false) }},
		{"it has lasted", MQTTDuplicated, func(h *MQTTHistory) { repeat(h, true) }},
		{"the leader has crashed", "", func(h *MQTTHistory) { repeat(h, true, crashAt(30)) }},
		{"it crashes after the repeat", MQTTDuplicated, func(h *MQTTHistory) { repeat(h, true, crashAt(67)) }},
	})
}

func TestMQTTDeliveries(t *testing.T) {
	runMQTTCases(t, []mqttCase{
		{"valid", "", func(*MQTTHistory) {}},
		{"the last message is missing", MQTTLost, func(h *MQTTHistory) { h.undeliver(gotHeat2) }},
		{"a gap in a session that was not drained", MQTTLost, func(h *MQTTHistory) {
			h.undeliver(gotHeat1)
			h.Connections[subSecond].Drained = 0
		}},
		{"a message from before SUBACK is missing", "", func(h *MQTTHistory) {
			h.undeliver(gotHeat1)
			h.Subscriptions[0].Return = 21
		}},
		{"a will that Kafka showed is missing", MQTTLost, func(h *MQTTHistory) {
			h.undeliver(gotWill)
			h.Tail = []MQTTRecord{{Value: lostWill + 1, Topic: "will/pub", At: 35}}
		}},
		{"no member of a group gets a message", MQTTLost, func(h *MQTTHistory) {
			h.undeliver(gotHeat2)
			h.Subscriptions[0].Filter = "$share/g/plant/#"
		}},
		{"a clock fault has prolonged its lease", "", func(h *MQTTHistory) {
			h.undeliver(gotHeat2)
			h.Subscriptions[0].Filter, h.LeasesOverrun = "$share/g/plant/#", 25
		}},
		{"the clock fault had ended before it was published", MQTTLost, func(h *MQTTHistory) {
			h.undeliver(gotHeat2)
			h.Subscriptions[0].Filter, h.LeasesOverrun = "$share/g/plant/#", 20
		}},
		{"another member gets it", "", func(h *MQTTHistory) {
			h.Subscriptions[0].Filter, h.Deliveries[gotHeat2].Connection = "$share/g/plant/#", visitorConn
			h.request(MQTTSubscription{Connection: visitorConn, Filter: "$share/g/plant/#", QoS: 2, Call: 65, Return: 66})
		}},
		{"twice at QoS 2", MQTTDuplicated, func(h *MQTTHistory) { h.deliver(subSecond, heat1, 83) }},
		{"twice at QoS 1", "", func(h *MQTTHistory) { h.deliver(subSecond, lostWill, 83) }},
		{"out of order", MQTTOrder, func(h *MQTTHistory) {
			h.Subscriptions[0].Return = 26
			h.undeliver(gotHeat1)
			h.deliver(subSecond, heat1, 83)
		}},
		{"no filter matches", MQTTUnwanted, func(h *MQTTHistory) { h.deliver(subSecond, marker, 83) }},
		{"above the subscription's QoS", MQTTUnwanted, func(h *MQTTHistory) { h.Subscriptions[1].QoS = 0 }},
		{"after UNSUBACK", MQTTUnwanted, func(h *MQTTHistory) {
			h.request(MQTTSubscription{Connection: subFirst, Filter: "plant/#", Remove: true, Call: 23, Return: 24})
		}},
		{"on another topic", terms.Phantom, func(h *MQTTHistory) { h.deliver(subSecond, marker, 83).Topic = "plant/heat" }},
		{"no such connection", terms.Malformed, func(h *MQTTHistory) { h.deliver(9, marker, 83) }},
		{"missing from the log", MQTTLost, func(h *MQTTHistory) { h.unstore(heat2) }},
		{"twice in the log at QoS 2", MQTTDuplicated, func(h *MQTTHistory) { h.store(heat2) }},
		{"twice in the log, after its producer expired", "", func(h *MQTTHistory) {
			h.store(heat2)
			h.followWithExpiration(heat2, 33, 75)
		}},
		{"twice in the log, before its producer expired", MQTTDuplicated, func(h *MQTTHistory) {
			h.store(heat2)
			h.followWithExpiration(heat2, 33, 74)
		}},
		{"twice at QoS 2, from one late record", MQTTDuplicated, func(h *MQTTHistory) {
			h.deliver(subSecond, heat2, 83)
			h.followWithExpiration(heat2, 75)
		}},
		{"twice in the log, but sent once", MQTTDuplicated, func(h *MQTTHistory) { h.store(marker) }},
	})
}

func TestMQTTSessionsAndWills(t *testing.T) {
	runMQTTCases(t, []mqttCase{
		{"a session is lost", MQTTSession, func(h *MQTTHistory) {
			h.undeliver(gotHeat2)
			h.Connections[subSecond].Present = false
		}},
		{"a clock explains that", "", func(h *MQTTHistory) {
			h.undeliver(gotHeat2)
			h.Connections[subSecond].Present, h.Connections[subSecond].ClockError = false, 10_000
		}},
		{"a session outlives a clean start", MQTTSession, func(h *MQTTHistory) { h.Connections[subSecond].Clean = true }},
		{"an old connection subscribes", MQTTSession, func(h *MQTTHistory) {
			h.request(MQTTSubscription{Connection: subFirst, Filter: "#", Call: 85, Return: 86})
		}},
		{"a will is missing", MQTTWill, func(h *MQTTHistory) { h.unstore(lostWill) }},
		{"a will is published twice", MQTTDuplicated, func(h *MQTTHistory) { h.store(lostWill) }},
		{"a DISCONNECT may have been lost", "", func(h *MQTTHistory) { h.Connections[pubFirst].Disconnected = true }},
		{"a will after DISCONNECT", MQTTWill, func(h *MQTTHistory) {
			h.Connections[pubFirst].Disconnected, h.Connections[pubFirst].Undisturbed = true, true
		}},
		{"a will of a session that was resumed in time", MQTTWill, func(h *MQTTHistory) { h.store(delayedWill) }},
		{"a will whose delay had passed", "", func(h *MQTTHistory) {
			h.store(delayedWill)
			h.Publishes[delayedWill].Delay = 50
		}},
		{"a will of a connection that holds its session", MQTTWill, func(h *MQTTHistory) {
			h.Deliveries[gotWill].At = 26
			h.request(MQTTSubscription{Connection: pubFirst, Filter: "x", Call: 27, Return: 28})
		}},
	})
}

// deliverMarkerFirst gives the subscriber a backlog in which the plain message precedes the retained ones.
func (h *MQTTHistory) deliverMarkerFirst() {
	h.request(MQTTSubscription{Connection: subFirst, Filter: "state", QoS: 1, Call: 7, Return: 8})
	h.deliver(subSecond, marker, 83)
	h.deliver(subSecond, state1, 84)
	h.deliver(subSecond, state2, 85)
}

func TestMQTTRetainedValues(t *testing.T) {
	runMQTTCases(t, []mqttCase{
		{"an old value", MQTTStale, func(h *MQTTHistory) { h.Deliveries[gotState].Value = state1 + 1 }},
		{"an old value and nothing after it", MQTTStale, func(h *MQTTHistory) {
			h.Deliveries[gotState].Value = state1 + 1
			h.undeliver(gotMarker)
		}},
		{"an old value that may have been stored late", "", func(h *MQTTHistory) {
			h.Deliveries[gotState].Value, h.Publishes[state1].Connections = state1+1, []int{pubFirst, pubSecond}
		}},
		{"a value ahead of a session's backlog", MQTTOrder, func(h *MQTTHistory) {
			h.request(MQTTSubscription{Connection: subFirst, Filter: "state", QoS: 1, Call: 7, Return: 8})
			h.deliver(subSecond, state2, 83).Retained = true
			h.deliver(subSecond, state1, 84)
			h.deliver(subSecond, state2, 85)
			h.deliver(subSecond, marker, 86)
		}},
		{"a value behind another publisher's message in a backlog", "", func(h *MQTTHistory) {
			h.Publishes[marker].Connections = []int{visitorConn}
			h.deliverMarkerFirst()
		}},
		{"a deletion behind another publisher's message in a backlog", "", func(h *MQTTHistory) {
			h.unstore(state2)
			h.undeliver(gotState)
			h.Publishes[state2].Value, h.Publishes[marker].Connections = 0, []int{visitorConn}
			h.request(MQTTSubscription{Connection: subFirst, Filter: "state", QoS: 1, Call: 7, Return: 8})
			h.deliver(subSecond, state1, 83)
			h.deliver(subSecond, marker, 84)
			h.deliver(subSecond, state2, 85)
		}},
		{"no stored value before another publisher's message", MQTTStale, func(h *MQTTHistory) {
			h.Publishes[marker].Connections = []int{visitorConn}
			h.undeliver(gotState)
			h.deliver(visitorConn, state2, 73).Retained = true
		}},
		{"no value before a later message", MQTTStale, func(h *MQTTHistory) { h.undeliver(gotState) }},
		{"no value at the end", MQTTStale, func(h *MQTTHistory) {
			h.request(MQTTSubscription{Connection: subSecond, Filter: "state", QoS: 1, Call: 83, Return: 84})
		}},
		{"no value after a deletion", "", func(h *MQTTHistory) {
			h.unstore(state2)
			h.undeliver(gotState)
			h.Publishes[state2].Value = 0
		}},
		{"a deleted value", MQTTStale, func(h *MQTTHistory) {
			h.unstore(state2)
			h.Publishes[state2].Value, h.Deliveries[gotState].Value = 0, state1+1
		}},
	})
}

func TestMQTTValueBehindItsOwnPublishersMessageIsStale(t *testing.T) {
	h := validMQTT()
	h.deliverMarkerFirst()
	v := CheckMQTT(h)
	require.True(t, slices.ContainsFunc(v.Violations, func(x Violation) bool { return x.Kind == MQTTStale }), "%v", v)
}

func TestMQTTFiltersMatch(t *testing.T) {
	for _, c := range []struct {
		filter, topic string
		want          bool
	}{
		{"a/b", "a/b", true}, {"a/b", "a", false}, {"a", "a/b", false}, {"a/+", "a/b", true}, {"a/+", "a", false},
		{"a/+", "a/", true}, {"a/+", "a/b/c", false}, {"a/#", "a", true}, {"a/#", "a/b/c", true}, {"a/#", "b", false},
		{"+/a/#", "x/a", true}, {"#", "$SYS/a", false}, {"$share/g/a/+", "a/b", true},
	} {
		require.Equal(t, c.want, (&MQTTSubscription{Filter: c.filter}).matches(c.topic), "%+v", c)
	}
}
