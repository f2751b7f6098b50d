package metadata

import (
	"slices"
	"uuid"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// forgotten is what remains of all the brokers whose records ForgetBroker has removed (rule 62). It lets the state
// still treat their epochs as fenced and keep their node ids from new nodes.
type forgotten struct {
	epoch  int64     // the highest epoch among them; 0 if there is none
	nonce  uuid.UUID // of that registration, which the bucket's claim is compared with
	nodeID int32     // the highest of their ids; no unused id up to it is assigned to a new node
}

// Fenced reports whether an epoch of a broker has ended, even if the broker has been forgotten since.
func (s *State) Fenced(id int32, epoch int64) bool { return s.fenced(id, epoch) }

// RecoveredBrokers returns the brokers that ForgetBroker accepts, sorted by id: those that are not live and whose WALs
// are all released.
func (s *State) RecoveredBrokers() []Broker {
	unreleased := map[int32]bool{}
	for _, w := range s.sortedWals() {
		unreleased[w.broker] = unreleased[w.broker] || w.state != metadatapb.WalState_WAL_STATE_RELEASED
	}
	return slices.DeleteFunc(s.Brokers(), func(b Broker) bool { return b.Live || unreleased[b.ID] })
}

// UnusedObjectWALs returns the released object WALs that no range is on, in order.
func (s *State) UnusedObjectWALs() (list []uuid.UUID) {
	for _, w := range s.sortedWals() {
		if w.unusedObjectWAL() {
			list = append(list, w.id)
		}
	}
	return list
}

func (w *wal) unusedObjectWAL() bool {
	return w.kind == metadatapb.WalKind_WAL_KIND_OBJECT && w.state == metadatapb.WalState_WAL_STATE_RELEASED &&
		w.streams.count == 0
}

// forgetBroker removes a broker's record and its assigned id. Pins to it stay, in case it returns.
func (s *State) forgetBroker(c *metadatapb.ForgetBroker) *metadatapb.Result {
	b := s.brokers[c.GetBroker()]
	switch {
	case b == nil:
		return &metadatapb.Result{}
	case b.live:
		return refuse(metadatapb.Refusal_REFUSAL_STILL_LIVE, "broker %d is live at epoch %d", b.id, b.epoch)
	//guard:refuse GetEpoch
	case b.epoch != c.GetEpoch():
		return refuse(metadatapb.Refusal_REFUSAL_FENCED, "broker %d is at epoch %d, not %d", b.id, b.epoch, c.GetEpoch())
	}
	for _, w := range s.sortedWals() {
		if w.broker == b.id && w.state != metadatapb.WalState_WAL_STATE_RELEASED {
			return refuse(metadatapb.Refusal_REFUSAL_OWED, "WAL %s of broker %d is not recovered yet", w.id, b.id)
		}
	}
	if b.epoch >= s.forgotten.epoch {
		s.forgotten.epoch, s.forgotten.nonce = b.epoch, b.nonce
	}
	delete(s.brokers, b.id)
	a, assigned := s.nodeIDs[b.id]
	if assigned && a.Nonce != uuid.Nil() { // a released id stays available
		delete(s.nodeIDs, b.id)
		s.forgotten.nodeID = max(s.forgotten.nodeID, b.id)
	}
	return &metadatapb.Result{}
}

func (f forgotten) export() *metadatapb.ForgottenBrokers {
	if f.epoch == 0 {
		return nil
	}
	return &metadatapb.ForgottenBrokers{Epoch: f.epoch, Nonce: bytesOf(f.nonce), NodeId: f.nodeID}
}

func (s *State) importForgotten(p *metadatapb.Snapshot) bool {
	f := p.GetForgotten()
	if f == nil {
		return true
	}
	nonce, ok := uuidOf(f.GetNonce())
	s.forgotten = forgotten{f.GetEpoch(), nonce, f.GetNodeId()}
	return ok && s.level >= LevelRecovery && f.GetEpoch() >= 1 && f.GetEpoch() < s.nextBrokerEpoch && f.GetNodeId() >= 0
}
