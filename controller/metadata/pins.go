package metadata

import "github.com/weirmq/weir/controller/metadata/metadatapb"

// Pin returns the broker that an operator placed a partition on. The pin outlives drains and failovers.
func (s *State) Pin(streamID uint64) (broker int32, pinned bool) {
	broker, pinned = s.pins[streamID]
	return broker, pinned
}

// beginMoveWithPin begins a move, and sets or respects the partition's pin as the move's origin requires.
func (s *State) beginMoveWithPin(c *metadatapb.BeginMove) *metadatapb.Result {
	origin := c.GetOrigin()
	if origin != metadatapb.MoveOrigin_MOVE_ORIGIN_NONE && c.To == nil {
		return invalid("a move by an operator or the balancer needs a target")
	}
	pin, pinned := s.pins[c.GetStream()]
	// The balancer may move a pinned partition elsewhere only while the broker of the pin cannot take partitions.
	if origin == metadatapb.MoveOrigin_MOVE_ORIGIN_BALANCER && pinned && pin != c.GetTo() && s.target(pin, nil) != nil {
		return refuse(metadatapb.Refusal_REFUSAL_PINNED, "stream %d is pinned to broker %d", c.GetStream(), pin)
	}
	result := s.beginMove(c)
	if origin == metadatapb.MoveOrigin_MOVE_ORIGIN_OPERATOR && result.GetRefusal() == metadatapb.Refusal_REFUSAL_NONE {
		s.pins[c.GetStream()] = c.GetTo()
	}
	return result
}

// setPins pins partitions of a topic to a broker, or unpins them if c has no broker. No partitions means all of them.
func (s *State) setPins(c *metadatapb.SetPins) *metadatapb.Result {
	t, found := s.TopicByName(c.GetTopic())
	if !found {
		return refuse(metadatapb.Refusal_REFUSAL_UNKNOWN_TOPIC, "topic %q does not exist", c.GetTopic())
	}
	if c.Broker != nil && s.brokers[c.GetBroker()] == nil {
		return refuse(metadatapb.Refusal_REFUSAL_UNKNOWN_BROKER, "broker %d does not exist", c.GetBroker())
	}
	var streams []uint64
	for _, p := range c.GetPartitions() {
		if p < 0 || int(p) >= len(t.Streams) {
			return refuse(metadatapb.Refusal_REFUSAL_PARTITIONS, "topic %q has partitions 0 to %d, not %d",
				t.Name, len(t.Streams)-1, p)
		}
		streams = append(streams, t.Streams[p])
	}
	if len(streams) == 0 {
		streams = t.Streams
	}
	result := &metadatapb.PinsResult{}
	for _, id := range streams {
		switch broker, pinned := s.pins[id]; {
		case c.Broker == nil && pinned:
			delete(s.pins, id)
			result.Changed++
		case c.Broker != nil && (!pinned || broker != c.GetBroker()):
			s.pins[id] = c.GetBroker()
			result.Changed++
		}
	}
	return &metadatapb.Result{Body: &metadatapb.Result_Pins{Pins: result}}
}

func (s *State) importPins(p *metadatapb.Snapshot) bool {
	for _, st := range p.GetStreams() {
		if st.Pin == nil {
			continue
		}
		// A pin may name an unknown broker only if some broker has been forgotten.
		if s.level < LevelElastic || s.brokers[st.GetPin()] == nil && s.forgotten.epoch == 0 {
			return false
		}
		s.pins[st.GetId()] = st.GetPin()
	}
	return true
}
