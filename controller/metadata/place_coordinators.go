package metadata

import "slices"

// A Kafka client waits for a silent coordinator until its own timeouts, because no other broker can make it give up
// that connection. So coordinators stay off the brokers that come and go.

// IsFixed reports whether a broker is expected to stay: one whose id an operator chose is, and an instance of the
// autoscaler is not. Any other counts as fixed unless operators have chosen several ids, because a cluster that was
// set up without any would otherwise have all its coordinators on broker 1.
func IsFixed(s *State, broker int32) bool {
	assignment, assigned := s.nodeIDs[broker]
	if !assigned || assignment.Instance != "" {
		return !assigned
	}
	chosen := 0
	for _, b := range s.brokers {
		if !s.NodeIDWasAssigned(b.id) {
			chosen++
		}
	}
	return chosen < 2
}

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
