package metadata

import "github.com/weirmq/weir/controller/metadata/metadatapb"

// forgetWal notes that the volume of a released WAL is deleted, so that nobody asks for that again. Whoever says so has
// the provider's word for it.
func (s *State) forgetWal(c *metadatapb.ForgetWal) *metadatapb.Result {
	id, ok := uuidOf(c.GetWal())
	w := s.wals[id]
	switch {
	case !ok:
		return invalid("a WAL UUID must be 16 bytes")
	case w == nil:
		return &metadatapb.Result{} // forgotten before
	case w.kind == metadatapb.WalKind_WAL_KIND_OBJECT && (!c.GetSwept() || !w.unusedObjectWAL()):
		return refuse(metadatapb.Refusal_REFUSAL_WAL_STATE,
			"WAL %s is an object WAL: its record is needed to identify late writes", id)
	case w.state != metadatapb.WalState_WAL_STATE_RELEASED:
		return refuse(metadatapb.Refusal_REFUSAL_WAL_STATE, "WAL %s is not released", id)
	}
	w.deleted = true
	s.forgetUnnamed(w)
	return &metadatapb.Result{}
}

// forgetUnnamed forgets a WAL whose volume is deleted once no range is on it.
func (s *State) forgetUnnamed(w *wal) {
	if w.deleted && w.streams.count == 0 {
		delete(s.wals, w.id)
	}
}
