package metadata

import "slices"

// A Kafka client waits for a silent coordinator until its own timeouts, because no other broker can make it give up
// that connection. So coordinators stay off the brokers that come and go.

// IsFixed reports whether an operator chose a broker's id. The brokers of an autoscaled fleet get theirs from the cluster.
func IsFixed(s *State, broker int32) bool { return !s.NodeIDWasAssigned(broker) }

// HasCoordinators reports whether the leaders of a topic's partitions coordinate groups or transactions.
func HasCoordinators(topic string) bool {
	return topic == "__consumer_offsets" || topic == "__transaction_state"
}

// PreferredSeats returns the seats that should take a topic's partitions. It is State.Serving, and of those only the
// fixed brokers if the topic has coordinators and there are any.
func PreferredSeats(s *State, topic string, seats []Seat) []Seat {
	seats = s.Serving(seats)
	if !HasCoordinators(topic) {
		return seats
	}
	fixed := slices.DeleteFunc(slices.Clone(seats), func(x Seat) bool { return !IsFixed(s, x.Broker) })
	if len(fixed) == 0 {
		return seats
	}
	return fixed
}
