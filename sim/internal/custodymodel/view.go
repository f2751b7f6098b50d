package custodymodel

import "github.com/weirmq/weir/controller/custody"

const epoch, generation = 1, 2

// siteOf returns where b's own WAL is, as metadata shows it.
func (x *explorer) siteOf(s *state, b int8) custody.Site {
	w := s.setup()
	site := custody.Site{Creator: int32(b), Rack: w.racks[b]}
	if s.writing && x.off.Has(zonesKnown) {
		site.Rack = ""
	}
	if w.medium == custody.Objects {
		site.Medium = custody.Objects
	}
	if w.separate.has(b) && (!s.writing || !x.off.Has(storesKnown)) {
		site.Store = walStoreID
	}
	return site
}

// view returns what custody.ViewOf would.
func (x *explorer) view(s *state) *custody.View {
	w := s.setup()
	v := &custody.View{Brokers: make([]custody.Broker, brokers)}
	for b := range int8(brokers) {
		site := x.siteOf(s, b)
		v.Brokers[b] = custody.Broker{
			ID: int32(b), Epoch: epoch, Rack: site.Rack, Writes: site,
			Live: s.live.has(b), Draining: s.draining.has(b), Seated: s.seated(b),
		}
		if x.off.Has(drainingRecover) {
			v.Brokers[b].Live = s.seated(b)
		}
		if x.off.Has(otherZones) && !s.writing && w.racks[b] != w.racks[writer] {
			v.Brokers[b].Seated = false
		}
	}
	wal := custody.WAL{
		ID: walID, Site: x.siteOf(s, writer), Generation: generation, OpenRanges: int(s.waiting),
		Written: s.writing, NeedsRecovery: !s.writing,
	}
	if s.holder != nobody {
		wal.Held = true
		wal.Holder = custody.Epoch{Broker: int32(s.holder), Epoch: epoch}
	}
	v.WALs = []custody.WAL{wal}
	return v
}
