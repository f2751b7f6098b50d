package group

import (
	"maps"
	"slices"
)

// AssignedTopics returns the sorted topics that the members of a classic, consumer or streams group have been given
// to read. It changes nothing.
func (c *Coordinator) AssignedTopics(id string) []string {
	g, ok := c.look(id)
	if !ok || isShare(g) || !isSettled(g) {
		return nil
	}
	topics := map[string]bool{}
	switch {
	case g.consumer != nil:
		for _, m := range g.consumer.members {
			for _, t := range c.catalog.named(m.assigned) {
				topics[t.Topic] = true
			}
		}
	case g.streams != nil:
		for _, topic := range g.streams.Inputs() {
			topics[topic] = true
		}
	default:
		for _, m := range g.members {
			parts, _ := decodeAssignment(m.assignment)
			for _, p := range parts {
				topics[p.Topic] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(topics))
}
