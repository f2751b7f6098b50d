package zonal

import (
	"slices"

	"github.com/weirmq/weir/internal/invariant"
)

// target is a place to which the writer sends an object: the index of a zonal store in the order of preference, or
// toBucket.
type target int

const toBucket target = -1

// placement decides where one object goes and when it is durable (rule 107). It does no I/O. The task that puts the
// object owns it: that task reports each event, and sends the object to the targets that the event returns.
//
// The object goes to the first two stores. Each failure, and each hedge, adds the next store, and after the last store
// the bucket. No target is used twice, so two confirmations are always from two stores.
type placement struct {
	stores    int // how many zonal stores may be used
	sent      []target
	confirmed []target
	revoked   bool // the list of stores is changing, so only the bucket counts
}

// start returns the first targets.
func (p *placement) start() []target {
	var first []target
	for range copies {
		first = append(first, p.extend()...)
	}
	return first
}

// extend returns one more target, or none if the bucket is already being tried. Call it when a zonal PUT has failed, or
// when it is time for a hedge.
func (p *placement) extend() []target {
	if p.exhausted() {
		return nil
	}
	next := toBucket
	if len(p.sent) < p.stores && !p.revoked {
		next = target(len(p.sent))
	}
	p.sent = append(p.sent, next)
	return []target{next}
}

// exhausted reports whether there is nothing left to hedge with.
func (p *placement) exhausted() bool { return slices.Contains(p.sent, toBucket) }

// confirm records that a target has the object.
func (p *placement) confirm(t target) {
	invariant.Check(slices.Contains(p.sent, t) && !slices.Contains(p.confirmed, t), invariant.Contract,
		"zonal target %d confirms an object twice, or one that it was not sent", t)
	p.confirmed = append(p.confirmed, t)
}

// revoke makes the zonal confirmations worthless, and returns the target that must confirm instead (rule 110).
func (p *placement) revoke() []target {
	p.revoked = true
	return p.extend()
}

func (p *placement) inBucket() bool { return slices.Contains(p.confirmed, toBucket) }

// durable reports whether the object may be acknowledged.
func (p *placement) durable() bool {
	return p.inBucket() || !p.revoked && len(p.confirmed) >= copies
}
