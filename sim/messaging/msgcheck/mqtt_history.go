package msgcheck

import (
	"slices"
	"strings"
)

// MQTTHistory is what MQTT clients did, and what a Kafka consumer found in the topic that stores their messages.
//
// Times and durations are nanoseconds, on a clock that all clients share and that shows no time twice. A request is
// added when it is sent, so each list is in the order of its times. Return is 0 unless the request succeeded.
type MQTTHistory struct {
	Connections   []MQTTConnection   `json:"connections,omitempty"`
	Publishes     []MQTTPublish      `json:"publishes,omitempty"`
	Subscriptions []MQTTSubscription `json:"subscriptions,omitempty"`
	Deliveries    []MQTTDelivery     `json:"deliveries,omitempty"`
	// ProducerExpiration, unless 0, is so short that a partition may forget a broker that is still retrying an append.
	ProducerExpiration int64 `json:"producer_expiration,omitempty"`
	// LeasesOverrun is the latest Call of a message after which wall clocks disagreed by so much that a shared
	// subscription's lease of it can have stayed with a failed broker until the end.
	LeasesOverrun int64 `json:"leases_overrun,omitempty"`
	// Interruptions has the faults that may end the lease of a shared subscription's message while its connection lasts.
	// It is nil in the histories of older releases.
	Interruptions []QueueInterruption `json:"interruptions,omitzero"`
	// Tail is what the Kafka consumer read during the run.
	Tail []MQTTRecord `json:"tail,omitempty"`
	// Logs are reads of the whole topic, partition by partition, after the faults and all connections had ended.
	Logs [][]MQTTRecord `json:"logs,omitempty"`
}

// MQTTConnection is one CONNECT. One that did not succeed may still take the session, at any later time.
type MQTTConnection struct {
	Client  string `json:"client"`
	Broker  string `json:"broker,omitempty"`
	Clean   bool   `json:"clean,omitempty"`
	Expiry  int64  `json:"expiry,omitempty"`
	Call    int64  `json:"call"`
	Return  int64  `json:"return,omitempty"`
	Present bool   `json:"present,omitempty"`
	// ClockError bounds by how much the brokers' wall clocks disagreed since the client's previous connection began.
	ClockError int64 `json:"clock_error,omitempty"`
	// Disconnected says that the client sent a DISCONNECT that discards the will. MQTT does not acknowledge that, so
	// Undisturbed adds that no fault can have kept the broker from acting on it.
	Disconnected bool `json:"disconnected,omitempty"`
	Undisturbed  bool `json:"undisturbed,omitempty"`
	// Drained, unless 0, is when the connection had had ample time for all its messages, after the faults.
	Drained int64 `json:"drained,omitempty"`
}

// MQTTPublish is one message, with every time that it was sent again, or the will of a connection.
type MQTTPublish struct {
	Value       Value  `json:"value,omitempty"` // 0 for the empty payload that deletes a retained message
	Topic       string `json:"topic"`
	QoS         byte   `json:"qos,omitempty"`
	Retain      bool   `json:"retain,omitempty"`
	Will        bool   `json:"will,omitempty"`
	Delay       int64  `json:"delay,omitempty"` // of a will
	Connections []int  `json:"connections"`     // on which it was sent
	Call        int64  `json:"call"`
	Return      int64  `json:"return,omitempty"` // of PUBACK or PUBREC
}

// MQTTSubscription is a SUBSCRIBE or UNSUBSCRIBE of one filter. A client always asks for the same QoS for a filter.
type MQTTSubscription struct {
	Connection int    `json:"connection"`
	Filter     string `json:"filter"`
	QoS        byte   `json:"qos,omitempty"`
	Remove     bool   `json:"remove,omitempty"`
	Call       int64  `json:"call"`
	Return     int64  `json:"return,omitempty"`
}

// MQTTDelivery is a message that reached the application. A repeated QoS 2 packet identifier does not.
type MQTTDelivery struct {
	Connection int    `json:"connection"`
	Value      Value  `json:"value,omitempty"`
	Topic      string `json:"topic"`
	QoS        byte   `json:"qos,omitempty"`
	Retained   bool   `json:"retained,omitempty"` // it was sent because of a new subscription
	At         int64  `json:"at"`
}

// MQTTRecord is a record with a value, whose key is Topic.
type MQTTRecord struct {
	Value Value  `json:"value"`
	Topic string `json:"topic"`
	At    int64  `json:"at"`
}

func (h *MQTTHistory) wellFormed() bool {
	unknown := func(i int) bool { return i < 0 || i >= len(h.Connections) }
	unaccepted := func(i int) bool { return unknown(i) || h.Connections[i].Return == 0 }
	return !slices.ContainsFunc(h.Publishes, func(p MQTTPublish) bool {
		return len(p.Connections) == 0 || slices.ContainsFunc(p.Connections, either(p.Will, unknown, unaccepted))
	}) && !slices.ContainsFunc(h.Subscriptions, func(s MQTTSubscription) bool { return unaccepted(s.Connection) }) &&
		!slices.ContainsFunc(h.Deliveries, func(d MQTTDelivery) bool { return unaccepted(d.Connection) })
}

// ackedBefore reports whether the publisher had an acknowledgement before a time.
func (p *MQTTPublish) ackedBefore(at int64) bool { return p.Return != 0 && p.Return < at }

// storedBefore reports whether no copy of the message can be stored after a time. At QoS 1, one that was sent on an
// earlier connection can.
func (p *MQTTPublish) storedBefore(at int64) bool {
	return p.ackedBefore(at) && (len(p.Connections) == 1 || p.QoS == 2)
}

func (s *MQTTSubscription) shared() bool { return strings.HasPrefix(s.Filter, "$share/") }

// matches applies the rules of MQTT 5, section 4.7.
func (s *MQTTSubscription) matches(topic string) bool {
	filter := s.Filter
	if s.shared() {
		_, filter, _ = strings.Cut(strings.TrimPrefix(filter, "$share/"), "/")
	}
	if strings.HasPrefix(topic, "$") && strings.IndexAny(filter, "+#") == 0 {
		return false
	}
	for filter != "#" {
		want, filterRest, filterGoesOn := strings.Cut(filter, "/")
		got, topicRest, topicGoesOn := strings.Cut(topic, "/")
		if want != "+" && want != got {
			return false
		}
		if !filterGoesOn || !topicGoesOn {
			return !topicGoesOn && (!filterGoesOn || filterRest == "#")
		}
		filter, topic = filterRest, topicRest
	}
	return true
}

// mqttSession is the connections of a client that certainly had the same session.
type mqttSession struct {
	client string
	// earlier is the session before, if the broker said that it was present but may have replaced it for a connection
	// whose CONNACK was lost.
	earlier       *mqttSession
	connections   []*MQTTConnection
	subscriptions []*MQTTSubscription
	deliveries    []*MQTTDelivery
}

// requests returns the requests with a filter that matches a topic and that can have changed the session, in order.
func (s *mqttSession) requests(topic string) (list []*MQTTSubscription) {
	if s.earlier != nil {
		list = s.earlier.requests(topic)
	}
	for _, sub := range s.subscriptions {
		if sub.matches(topic) {
			list = append(list, sub)
		}
	}
	return list
}

// lasting returns the first confirmed subscription of QoS 1 or 2 to a topic that the client never asked to remove
// afterwards, or nil.
func (s *mqttSession) lasting(topic string, shared bool) *MQTTSubscription {
	for i, sub := range s.subscriptions {
		if sub.Remove || sub.Return == 0 || sub.QoS == 0 || sub.shared() != shared || !sub.matches(topic) {
			continue
		}
		removes := func(later *MQTTSubscription) bool { return later.Remove && later.Filter == sub.Filter }
		if !slices.ContainsFunc(s.subscriptions[i:], removes) {
			return sub
		}
	}
	return nil
}

// owes reports whether a message must reach the session, or with shared one of its group, once it is stored.
func (s *mqttSession) owes(p *MQTTPublish, shared bool) bool {
	if p.QoS == 0 || p.Value == 0 {
		return false
	}
	sub := s.lasting(p.Topic, shared)
	return sub != nil && sub.Return < p.Call
}

func (s *mqttSession) shares(topic string) bool {
	return slices.ContainsFunc(s.requests(topic), (*MQTTSubscription).shared)
}
