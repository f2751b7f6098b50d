package group

// isSettled reports whether g has members and their subscriptions are known.
func isSettled(g *machine) bool {
	if g.consumer != nil {
		return len(g.consumer.members) > 0
	}
	return g.state == Stable && g.protocolType == consumerProtocol || hasStreamsMembers(g)
}

// subscriptionOf returns a test for the topics that g's members subscribe to. A member whose subscription cannot be
// decoded counts as subscribed to all.
func subscriptionOf(g *machine) func(topic string) bool {
	if g.consumer != nil {
		return g.consumer.subscription()
	}
	if g.streams != nil {
		return g.streams.Reads
	}
	topics := map[string]bool{}
	for _, m := range g.members {
		s, ok := decodeSubscription(m.metadata(g.protocol))
		if !ok {
			return func(string) bool { return true }
		}
		for _, t := range s.topics {
			topics[t] = true
		}
	}
	return func(topic string) bool { return topics[topic] }
}
