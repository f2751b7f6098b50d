package metadata

import (
	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// measuredOrder is the object.order of an object that was committed without byte counts and measured later. It sorts
// such objects before those whose order is the log index of their commit. An order of 0 means not measured.
const measuredOrder = 1

func payloadOf(entries []*metadatapb.CommitEntry) (bytes uint64) {
	for _, e := range entries {
		bytes += e.GetBytes() + e.GetCheckpointBytes()
	}
	return bytes
}

// measureObjects records the byte counts of objects that were committed without them, as happens below LevelStorage. It
// skips objects that have them already or are gone.
func (s *State) measureObjects(c *metadatapb.MeasureObjects) *metadatapb.Result {
	unshared := map[*rng]bool{}
	for _, p := range c.GetObjects() {
		id := objectIDOf(p.GetId())
		o := s.objects[id]
		if o == nil || o.destroyedIndex != 0 || o.order != 0 || o.entries == 0 {
			continue
		}
		o.order, o.payload = measuredOrder, payloadOf(p.GetEntries())
		for _, e := range p.GetEntries() {
			st := s.streams.get(e.GetStream())
			if st == nil {
				o.purgeIndex = s.index // the object holds data of a deleted topic
			} else if r := st.containing(e.GetLeaderEpoch()); r != nil {
				if !unshared[r] {
					unshared[r] = true
					r.refs.unshare() // a Clone may share them
				}
				r.measure(id, e)
			}
		}
	}
	return &metadatapb.Result{}
}

func (r *rng) measure(id ObjectID, e *metadatapb.CommitEntry) {
	if r.checkpoint == id {
		r.checkpointBytes = e.GetCheckpointBytes()
	}
	i := r.refs.search(func(x ref) bool { return x.end >= e.GetEnd() })
	if i < r.refs.len() && r.refs.at(i).object == id && r.refs.at(i).epoch == e.GetLeaderEpoch() {
		x := r.refs.at(i)
		x.bytes = e.GetBytes()
		r.refs.set(i, x)
	}
}
