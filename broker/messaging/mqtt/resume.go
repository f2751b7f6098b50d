package mqtt

import (
	"errors"
	"slices"

	"github.com/weirmq/weir/broker/messaging/mqtt/mqttproto"
	"github.com/weirmq/weir/broker/messaging/mqtt/mqttsession"
	"github.com/weirmq/weir/broker/messaging/mqtt/routing"
	"github.com/weirmq/weir/internal/host"
)

var errSessionLapsed = errors.New("retention has deleted messages that the session had not read")

// resumption fits the offsets of a stored session to the logs as they are now.
type resumption struct {
	*mqttsession.Session
	c        *conn
	sameLog  bool             // the message topic was not created again
	bounds   []routing.Result // the current start and end of each partition
	retained routing.Result   // the same for the log of retained messages, if the session refers to it
}

// resume continues the deliveries of a stored session.
func (f *feed) resume(sc *host.Scope, stored *mqttsession.Session) error {
	c := f.c
	if len(stored.Subscriptions)+len(stored.Progress.Flights) == 0 {
		return nil
	}
	var filters []string
	needed := 0
	for _, sub := range stored.Subscriptions {
		filters = append(filters, sub.Filter)
		needed += subscriptionBytes(sub.Filter, int(c.hub.partitions))
	}
	if !c.mayReserve(needed) {
		return errMemoryFull
	}
	withdraw, err := c.hub.announce(sc, filters)
	defer withdraw()
	if err != nil {
		return err
	}
	r := resumption{Session: stored, c: c, sameLog: stored.Progress.Topic == c.hub.messages}
	switch err := r.findBounds(sc); {
	case err != nil:
		return err
	case r.sameLog && len(r.Progress.Next) > len(r.bounds):
		return errTopicsChanged // this broker has yet to learn of new partitions
	case r.hasLapsed():
		return errSessionLapsed
	}
	f.locked(r.install)
	return nil
}

func (r *resumption) findBounds(sc *host.Scope) (err error) {
	r.bounds, err = r.c.hub.ends.bounds(sc)
	isRetained := func(f mqttsession.Flight) bool { return f.Partition == mqttsession.RetainedPartition }
	if err == nil && (len(r.Progress.Scans) > 0 || slices.ContainsFunc(r.Progress.Flights, isRetained)) {
		r.retained, err = r.c.hub.retained.catchUp(sc)
	}
	return err
}

// hasLapsed reports whether retention has deleted messages that the session had not read, and that it may have had to
// get at QoS 1 or 2.
func (r *resumption) hasLapsed() bool {
	isOwed := func(s mqttsession.Subscription) bool { return !isShared(s) && mqttproto.Options(s.Options).QoS() > 0 }
	if !r.sameLog || !slices.ContainsFunc(r.Subscriptions, isOwed) {
		return false
	}
	for i, next := range r.Progress.Next {
		if next < r.bounds[i].Start {
			return true
		}
	}
	return false
}

// intactBelow returns the offset below which a partition still has the records that the session knew. A log may have
// lost its end, or have been created again (rule 96).
func (r *resumption) intactBelow(partition int32) int64 {
	origin, bounds := r.Progress.Origin, &r.retained
	switch {
	case !r.sameLog, int(partition) >= len(r.bounds):
		return 0
	case partition != mqttsession.RetainedPartition:
		bounds = &r.bounds[partition]
	case origin != nil && origin.Retained != r.c.hub.layout.retained:
		return 0
	}
	if origin == nil || int(1+partition) >= len(origin.Epochs) {
		return bounds.End
	}
	return min(bounds.End, bounds.EndOf(origin.Epochs[1+partition]))
}

// install restores the session's cursors, subscriptions, scans and unfinished deliveries in the connection. hub.mu and
// c.mu are held.
func (r *resumption) install() {
	c, f, p := r.c, &r.c.feed, &r.Progress
	ends := endsOf(r.bounds)
	needsBacklog := slices.ContainsFunc(r.Subscriptions, func(s mqttsession.Subscription) bool { return !isShared(s) })
	c.hub.attach(ends)
	f.cursors = make([]cursor, len(ends))
	for i := range f.cursors {
		at := &f.cursors[i]
		if !needsBacklog {
			at.next = max(ends[i], c.hub.tails[i].next.Load())
		} else if i < len(p.Next) {
			at.next = min(p.Next[i], r.intactBelow(int32(i)))
		}
		at.behind, at.resumedAt = at.next < c.hub.tails[i].next.Load(), ends[i]
	}
	for _, sub := range r.Subscriptions {
		from := slices.Clone(sub.From)
		for i := range from {
			sub.From[i] = min(from[i], r.intactBelow(int32(i)))
		}
		f.put(sub)
		if r.sameLog && !slices.Equal(from, sub.From) { // save now: a later resumption could not detect the loss
			c.saver.saveSubscriptions(&mqttsession.Changes{Subscribe: []mqttsession.Subscription{sub}})
		}
	}
	f.retained.resume(p.Scans)
	c.out.unverified = p.Origin == nil
	c.out.resume(p.Flights, r.intactBelow)
}
