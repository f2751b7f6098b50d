package scale

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/elastic/load"
)

func TestSizeFollowsConnections(t *testing.T) {
	for name, c := range map[string]struct {
		clients      load.Clients
		launch, keep int
	}{
		"within the target":  {load.Clients{Connections: 700, Movable: 700, Lasting: 700, Limit: 1000}, 1, 1},
		"near the limit":     {load.Clients{Connections: 950, Movable: 950, Lasting: 950, Limit: 1000}, 2, 2},
		"a burst":            {load.Clients{Connections: 950, Movable: 950, Lasting: 200, Limit: 1000}, 1, 2},
		"beside Kafka's":     {load.Clients{Connections: 950, Movable: 500, Lasting: 500, Limit: 1000}, 2, 2},
		"nearly all Kafka's": {load.Clients{Connections: 990, Movable: 10, Lasting: 10, Limit: 1000}, 1, 1},
		"only Kafka":         {load.Clients{Connections: 990}, 0, 0},
	} {
		p := NewPlanner(Config{Max: 9})
		p.view = &load.Cluster{Brokers: []load.Broker{{ID: 1}}, Clients: map[int32]load.Clients{1: c.clients}}
		launch, keep, _ := p.sizeForConnections(&packing{fleet: p.view.Brokers})
		require.Equal(t, []int{c.launch, c.keep}, []int{launch, keep}, name)
	}
}
