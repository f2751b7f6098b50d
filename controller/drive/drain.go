package drive

import (
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// drain is the controller leader's progress in moving all partitions off one draining broker. It keeps the result of
// scanning the broker's partitions from one plan to the next, so that the cost of a plan does not grow with their
// number.
//
// The backlog is only a hint: each partition is checked against current metadata before its move is proposed, and the
// partitions are scanned again when the backlog is empty. So a new leader, which starts without it, loses nothing. Only
// the task that makes the plans uses it.
type drain struct {
	owner   Epoch
	backlog []uint64 // streams of the last scan that no plan has considered yet

	// Of the current plan.
	moving  int  // moves from the owner, in progress or planned
	scanned bool // the backlog was refilled
}

// drains plans the moves of the partitions that draining brokers lead, within the limits of Config.
func (p *planner) drains() {
	moving, all := map[int32]int{}, 0
	for _, m := range p.hall.moves {
		if !m.Recovering { // a recovering move is ended by the WAL's recovery, and does not count
			moving[m.From]++
			all++
		}
	}
	var drains []*drain
	for _, b := range p.s.Draining() {
		d := &drain{owner: Epoch{b.ID, b.Epoch}, moving: moving[b.ID]}
		for _, before := range p.d.drains {
			if before.owner == d.owner {
				d.backlog = before.backlog
			}
		}
		drains = append(drains, d)
	}
	p.d.drains = drains
	for more := len(p.hall.list) > 0; more; { // without a target, a partition stays until its owner seals it
		more = false
		for _, d := range drains { // in turn, so that all of them make progress
			if all >= p.d.cfg.Moves || len(p.plan.Commands) >= p.d.cfg.Commands {
				return
			}
			if x, found := p.next(d); found {
				to, _ := p.hall.place(x.Topic, metadata.RackOf(p.s, x))
				p.add(&metadatapb.BeginMove{Stream: x.Stream, LeaderEpoch: x.LeaderEpoch, To: &to})
				all, more = all+1, true
			}
		}
	}
}

// next takes the next partition that may move now from d's backlog. It drops the partitions that may not move yet,
// which a later scan finds again. It reports false if there is none, or if d has reached Config.MovesOfOne.
func (p *planner) next(d *drain) (metadata.Partition, bool) {
	for d.moving < p.d.cfg.MovesOfOne {
		if len(d.backlog) == 0 && !p.refill(d) {
			break
		}
		x, known := p.s.PartitionOf(d.backlog[0])
		d.backlog = d.backlog[1:]
		if known && p.movable(x, d.owner) {
			d.moving++
			return x, true
		}
	}
	return metadata.Partition{}, false
}

// refill scans the owner's partitions, at most once per plan, and reports whether the backlog has any.
func (p *planner) refill(d *drain) bool {
	if d.scanned {
		return false
	}
	d.scanned = true
	held, open := p.s.HeldBy(d.owner.Broker, d.owner.Epoch), 0
	for _, w := range held {
		open += w.OpenRanges
	}
	if open <= d.moving { // every partition of the owner is already moving
		return false
	}
	planned := make(map[uint64]bool, len(p.plan.Commands))
	for _, cmd := range p.plan.Commands {
		planned[about(cmd).stream] = true
	}
	for _, w := range held {
		for _, r := range p.s.OpenOn(w.ID) {
			if !planned[r.Stream] {
				d.backlog = append(d.backlog, r.Stream)
			}
		}
	}
	return len(d.backlog) > 0
}

// movable reports whether owner leads x and a move of it may begin now. The partition must not be moving, being
// deleted, or offline for lost records (Holed). The plan must have room for a command about it. It must also be below
// the limit of owed ranges: the logs of earlier leader epochs that are not fully uploaded yet.
func (p *planner) movable(x metadata.Partition, owner Epoch) bool {
	_, moving := p.s.Move(x.Stream)
	return x.Owned && owner == Epoch{x.Owner, x.OwnerEpoch} && !moving && !x.Holed && !x.Deleting &&
		p.room(subject{stream: x.Stream}) && p.s.OwedRanges(x.Stream) < metadata.MaxOwedRanges
}
