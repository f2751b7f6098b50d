package reference

import (
	"cmp"

	"github.com/weirmq/weir/broker/cost"
)

// zoneMeter adds up what the simulated network carries between zones. Only record values are scaled up.
type zoneMeter struct {
	scale   byteScale
	places  map[string]place // by the name of a machine or the label of a client
	crossed cost.CrossZone
}

// place is where one end of a connection is.
type place struct {
	zone    string
	account *float64 // the field of crossed for a client; nil for a node
}

// origin is what a client's connections say about it. The harness's own have none, and are not metered.
type origin struct{ zone, label string }

// isApplication reports whether it is that of one producer or consumer, which behaves as Java's does.
func (o origin) isApplication() bool { return o.label != "" }

// client registers the clients of one role in a zone.
func (m *zoneMeter) client(role, zone string, account *float64) origin {
	o := origin{zone, role + "-" + zone}
	m.places[o.label] = place{zone, account}
	return o
}

func (m *zoneMeter) onSend(from, to string, p []byte) {
	a, b := m.places[from], m.places[to]
	if a.zone == b.zone || a.zone == "" || b.zone == "" {
		return
	}
	account := cmp.Or(a.account, b.account, &m.crossed.Nodes)
	*account += float64(m.scale.realSize(p)) / cost.GiB
}
