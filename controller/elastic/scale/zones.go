package scale

import (
	"slices"

	"github.com/weirmq/weir/controller/elastic/load"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// zones is the available brokers by rack. A WAL volume can be recovered only in its own zone, so scale-in leaves no
// broker with a volume alone in one.
type zones map[string][]load.Broker

// unmanagedZones returns the brokers by zone for a section whose pools have no zone, so that the provider chooses where
// its instances run. For a section of one zone the result is empty, because its minimum protects its volumes.
func (p *Planner) unmanagedZones(s *section) zones {
	z := zones{}
	if s.zone != "" {
		return z
	}
	for _, b := range p.view.Brokers {
		if b.Available && !b.Draining && b.Rack != "" {
			z[b.Rack] = append(z[b.Rack], b)
		}
	}
	return z
}

// dependant returns the broker whose WAL volume only b could recover: the only other broker in b's zone, unless that
// has an object WAL. In a cluster of one zone there is none, because any broker that the autoscaler launches can
// replace b.
func (z zones) dependant(b load.Broker) (other load.Broker, found bool) {
	pair := z[b.Rack]
	if len(z) < 2 || len(pair) != 2 {
		return other, false
	}
	other = pair[0]
	if other.ID == b.ID {
		other = pair[1]
	}
	return other, !other.ObjectWAL
}

func (z zones) remove(b load.Broker) {
	z[b.Rack] = slices.DeleteFunc(z[b.Rack], func(x load.Broker) bool { return x.ID == b.ID })
	if len(z[b.Rack]) == 0 {
		delete(z, b.Rack)
	}
}

// choose returns up to limit members to drain, from the end of serving, and removes their brokers from z. A member with
// a dependant is chosen only together with it.
func (z zones) choose(serving []*member, limit int) (chosen []*member) {
	for _, m := range slices.Backward(serving) {
		if m.held || slices.Contains(chosen, m) {
			continue
		}
		group := []*member{m}
		if other, found := z.dependant(m.broker); found {
			i := slices.IndexFunc(serving, func(x *member) bool { return x.node.ID == other.ID && !x.held })
			if i < 0 {
				continue
			}
			group = append(group, serving[i])
		}
		if len(chosen)+len(group) > limit {
			continue
		}
		for _, x := range group {
			z.remove(x.broker)
		}
		chosen = append(chosen, group...)
	}
	return chosen
}

// neededForRecovery reports whether a broker is the last one in a zone where a WAL volume awaits recovery.
func neededForRecovery(s *metadata.State, id int32) bool {
	b, _ := s.Broker(id)
	last := b.Rack != "" &&
		!slices.ContainsFunc(s.Seats(), func(x metadata.Seat) bool { return x.Rack == b.Rack && x.Broker != id })
	return b.Live && last && slices.ContainsFunc(s.WALs(), func(w metadata.WAL) bool {
		return w.State == metadatapb.WalState_WAL_STATE_RECOVERING && !w.Lost && !w.OfObjects() && w.Rack == b.Rack
	})
}
