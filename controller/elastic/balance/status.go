package balance

import (
	"cmp"
	"slices"
	"time"

	"github.com/weirmq/weir/controller/elastic/load"
	"github.com/weirmq/weir/controller/metadata"
)

// Status is the balancer's state, for operators.
type Status struct {
	State   string         `json:"state"`
	Brokers []BrokerStatus `json:"brokers"`
	Pins    []Pin          `json:"pins"`
	Moves   []MoveRecord   `json:"moves"` // oldest first
	// Connections says whether connections are being moved, and why not.
	Connections string `json:"connections,omitempty"`
}

// BrokerStatus is a live broker's load. Rates are per second.
type BrokerStatus struct {
	ID          int32   `json:"id"`
	Rack        string  `json:"rack,omitempty"`
	Draining    bool    `json:"draining"`
	Partitions  int     `json:"partitions"`
	BytesIn     float64 `json:"bytesIn"`
	BytesOut    float64 `json:"bytesOut"`
	Requests    float64 `json:"requests"`
	Capacity    float64 `json:"capacity"`    // 0 if the broker has not reported
	Utilization float64 `json:"utilization"` // egress divided by capacity

	Connections int `json:"connections"` // on all listeners
	// The traffic on the listeners besides Kafka's. BytesOut includes ListenerBytesOut.
	ListenerBytesIn  float64 `json:"listenerBytesIn"`
	ListenerBytesOut float64 `json:"listenerBytesOut"`
}

// Pin is a partition that an operator placed.
type Pin struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Broker    int32  `json:"broker"`
}

// MoveRecord is a past move with its reason.
type MoveRecord struct {
	Time      time.Time `json:"time"`
	Topic     string    `json:"topic"` // empty if it has been deleted
	Partition int32     `json:"partition"`
	From      int32     `json:"from"`
	To        int32     `json:"to"`
	Reason    string    `json:"reason"`
}

// Status describes the balancer and the latest view, which may be nil.
func (b *Balancer) Status(leader Leader, view *load.Cluster) Status {
	state, moves := b.snapshot()
	if view == nil {
		view, state = &load.Cluster{}, ""
	}
	status := Status{
		State: cmp.Or(state, "waiting for the first load poll"), Brokers: brokerStatus(view),
		Pins: []Pin{}, Moves: make([]MoveRecord, 0, len(moves)), Connections: b.connectionState(),
	}
	leader.Read(func(s *metadata.State) {
		for _, stream := range metadata.PinnedStreams(s) {
			p, _ := s.PartitionOf(stream)
			broker, _ := s.Pin(stream)
			status.Pins = append(status.Pins, Pin{s.TopicName(p.Topic), p.Partition, broker})
		}
		for _, m := range moves {
			status.Moves = append(status.Moves, MoveRecord{m.at, s.TopicName(m.topic), m.partition, m.from, m.to, m.reason})
		}
	})
	slices.SortStableFunc(status.Pins, func(a, b Pin) int { return cmp.Compare(a.Topic, b.Topic) })
	return status
}

func (b *Balancer) snapshot() (state string, moves []pastMove) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.state, append(moves, b.history.recent()...)
}

func brokerStatus(view *load.Cluster) []BrokerStatus {
	rates, counts := map[int32]load.Rates{}, view.Led()
	for i := range view.Partitions {
		p := &view.Partitions[i]
		rates[p.Broker] = rates[p.Broker].Add(p.Rates)
	}
	list := make([]BrokerStatus, len(view.Brokers))
	for i, b := range view.Brokers {
		clients := view.Clients[b.ID]
		r := rates[b.ID].Add(load.Rates{Out: clients.Egress})
		list[i] = BrokerStatus{
			ID: b.ID, Rack: b.Rack, Draining: b.Draining, Partitions: counts[b.ID],
			BytesIn: r.In, BytesOut: r.Out, Requests: r.Requests, Capacity: b.Capacity,
			Connections: clients.Connections, ListenerBytesIn: clients.In, ListenerBytesOut: clients.Out,
		}
		if b.Reported {
			list[i].Utilization = b.Egress(r) / b.Capacity
		}
	}
	return list
}
