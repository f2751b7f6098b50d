package mqtt

import (
	"errors"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/messaging/mqtt/mqttproto"
	"github.com/weirmq/weir/broker/messaging/mqtt/mqttsession"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/internal/host"
)

const (
	// subscriptionsMax and filterBytesMax bound the subscriptions of one session.
	subscriptionsMax = 10_000
	filterBytesMax   = 1 << 20
	// levelBytes is the memory of a node in the hub's tree.
	levelBytes = 160
	// shareBytes is the memory of a share, mostly the stacks of its tasks.
	shareBytes = 32 << 10
)

var errMemoryFull = mqttproto.Errorf(mqttproto.QuotaExceeded,
	"the broker's client memory has no room for more of this user or tenant; raise --memory or add brokers")

// subscriptionBytes estimates the memory of a subscription, as if it had nothing in common with another.
func subscriptionBytes(filter string, partitions int) int {
	if isSharedFilter(filter) {
		return shareBytes + 2*len(filter)
	}
	return levelBytes*(1+mqttproto.Levels(filter)) + 2*len(filter) + 8*partitions
}

// subscribeRequest is a SUBSCRIBE or UNSUBSCRIBE in progress.
type subscribeRequest struct {
	mqttproto.Subscribe
	c           *conn
	kind        mqttproto.Type
	codes       []mqttproto.Code
	problem     *mqttproto.Error // why the first refused filter was refused
	changes     mqttsession.Changes
	scans       []string // the filters that get retained messages
	sharesTaken bool     // takeShares has been called
}

// changeSubscriptions serves SUBSCRIBE and UNSUBSCRIBE.
func (c *conn) changeSubscriptions(t mqttproto.Type, body []byte) error {
	packet, err := mqttproto.DecodeSubscribe(c.encoder.Version, t, body)
	if err != nil {
		return err
	}
	r := &subscribeRequest{Subscribe: packet, c: c, kind: t, codes: make([]mqttproto.Code, len(packet.Filters))}
	if err := r.checkSyntax(); err != nil {
		return err
	}
	// A queued request holds no request memory. Its size is scaled, so that the sequencer is full once the queued requests
	// together reach requestBytesMax.
	c.steps.add(step{subscribe: r, bytes: int64(len(body)) * queuedBytesMax / requestBytesMax})
	return nil
}

func (r *subscribeRequest) matchesAny(topics []string) bool {
	if len(topics) == 0 {
		return false
	}
	var filters mqttproto.Tree[int]
	for i, filter := range r.Filters {
		_, filter, _ = mqttproto.CutShare(filter)
		filters.Add(filter, i)
	}
	return slices.ContainsFunc(topics, func(topic string) bool { return len(filters.AppendMatches(nil, topic)) > 0 })
}

// acknowledge queues the response, which waits until the session is saved. It also starts the scans for the retained
// messages at offsets less than below. c.mu is held.
func (r *subscribeRequest) acknowledge(below int64) {
	c, f := r.c, &r.c.feed
	f.retained.endScans(r.scans, false)
	for _, filter := range r.scans {
		if sub := f.subscriptions[filter]; sub != nil { // a later packet may have removed it
			f.retained.scans = append(f.retained.scans, mqttsession.Scan{Filter: filter, Below: below})
			f.system.greet(c.hub, sub)
		}
	}
	// SUBACK and UNSUBACK each have the type of their request plus one.
	suback := c.encoder.AppendSuback(nil, r.kind+1, r.ID, r.codes, c.problem(r.problem))
	c.out.enqueue(outgoing{suback: suback, after: c.saver.saveSubscriptions(&r.changes)})
}

func (r *subscribeRequest) checkSyntax() error {
	for i, filter := range r.Filters {
		_, rest, shared := mqttproto.CutShare(filter)
		if !mqttproto.ValidFilter(rest) {
			return mqttproto.Errorf(mqttproto.BadFilter,
				"the topic filter %.200q is invalid or has more than %d levels", filter, mqttproto.FilterLevelsMax)
		}
		if shared && r.Options != nil && r.Options[i].NoLocal() {
			return mqttproto.Errorf(mqttproto.ProtocolError, "a shared subscription cannot have the No Local option")
		}
	}
	return nil
}

func (r *subscribeRequest) refuse(i int, why *mqttproto.Error) {
	r.codes[i] = why.Code
	if r.problem == nil {
		r.problem = why
		r.c.Counters.Errors.Add(1)
	}
}

// check returns why the client cannot subscribe to a filter.
func (r *subscribeRequest) check(filter string) *mqttproto.Error {
	name, filter, shared := mqttproto.CutShare(filter)
	if shared { // a member takes messages from the others
		group := r.c.resource(mqttproto.SharePrefix + name)
		if err := r.c.client.Authorize("MQTT SUBSCRIBE", acl.Read, acl.Group, group); err != nil {
			return &mqttproto.Error{Code: mqttproto.NotAuthorized, Reason: err.Error()}
		}
	}
	if shared && isSystem(filter) {
		return mqttproto.Errorf(mqttproto.Unsupported, "each broker has its own $SYS topics, so they cannot be shared")
	}
	// With a wildcard, each message is authorized when it is delivered.
	if mqttproto.HasWildcard(filter) && r.c.client.Permissions().MayOnAny(acl.Read, acl.Topic) {
		return nil
	}
	if err := r.c.client.Authorize("MQTT SUBSCRIBE", acl.Read, acl.Topic, r.c.resource(filter)); err != nil {
		return &mqttproto.Error{Code: mqttproto.NotAuthorized, Reason: err.Error()}
	}
	return nil
}

// subscribe adds the request's subscriptions to the feed, from ends on. The caller has passed their filters to
// hub.announce.
func (r *subscribeRequest) subscribe(ends []int64) {
	c, f := r.c, &r.c.feed
	for i, filter := range r.Filters {
		if isSharedFilter(filter) {
			continue // see takeShares
		}
		if refusal := r.check(filter); refusal != nil {
			r.refuse(i, refusal)
		}
	}
	f.locked(func() {
		f.paused = true // so that no retained message follows a newer one
		if f.cursors == nil {
			c.hub.attach(ends)
			f.cursors = make([]cursor, len(ends))
		}
		from := make([]int64, len(ends))
		for i := range from {
			from[i] = max(ends[i], f.position(i))
		}
		for i := range r.Filters {
			if !r.codes[i].Failed() {
				r.add(i, from)
			}
		}
	})
}

func isSharedFilter(filter string) bool { return strings.HasPrefix(filter, mqttproto.SharePrefix) }

func (r *subscribeRequest) needsShares() bool {
	return r.kind == mqttproto.TypeSubscribe && !r.sharesTaken && slices.ContainsFunc(r.Filters, isSharedFilter)
}

// wantedShare is a shared filter of a SUBSCRIBE.
type wantedShare struct {
	request *subscribeRequest
	index   int
	refusal *mqttproto.Error
}

// takeShares returns the shared filters, which the caller must create or refuse.
func (r *subscribeRequest) takeShares() (wanted []wantedShare) {
	r.sharesTaken = true
	for i, filter := range r.Filters {
		if isSharedFilter(filter) {
			wanted = append(wanted, wantedShare{r, i, r.check(filter)})
		}
	}
	return wanted
}

// create makes the queue group exist, or sets the refusal.
func (w *wantedShare) create(sc *host.Scope) error {
	c, filter := w.request.c, w.request.Filters[w.index]
	if w.refusal == nil && !c.mayReserve(subscriptionBytes(filter, 0)) {
		w.refusal = errMemoryFull
	}
	if w.refusal != nil {
		return nil
	}
	err := c.s.createShare(sc, c.hub.shareQueue(filter), c.expiry)
	if errors.Is(err, bus.ErrLimit) || errors.Is(err, bus.ErrInvalid) {
		w.refusal = &mqttproto.Error{Code: mqttproto.QuotaExceeded, Reason: err.Error()}
		return nil
	}
	if err != nil {
		return err
	}
	return c.hub.skipUnclaimed(sc, filter)
}

// add makes one subscription. Both locks are held.
func (r *subscribeRequest) add(i int, from []int64) {
	c, f := r.c, &r.c.feed
	options := r.Options[i]
	if c.bridge && !isSharedFilter(r.Filters[i]) {
		options = options.ForBridge()
	}
	sub := mqttsession.Subscription{Filter: r.Filters[i], Options: byte(options), ID: r.SubscriptionID, From: from}
	if isShared(sub) {
		options = options.WithQoS(min(options.QoS(), 1)) // a queue delivers at least once
		sub.Options, sub.From = byte(options), nil
	}
	old := f.subscriptions[sub.Filter]
	switch {
	case old != nil:
		sub.From = old.From // a replaced subscription keeps its start, so its messages flow without a gap
	case len(f.subscriptions) >= subscriptionsMax || f.filterBytes+len(sub.Filter) > filterBytesMax:
		r.refuse(i, mqttproto.Errorf(mqttproto.QuotaExceeded,
			"a session may have %d subscriptions, with %d bytes of filters", subscriptionsMax, filterBytesMax))
		return
	case !c.mayReserve(subscriptionBytes(sub.Filter, len(from))):
		r.refuse(i, errMemoryFull)
		return
	}
	f.put(sub)
	r.codes[i] = mqttproto.Code(options.QoS())
	r.changes.Subscribe = append(r.changes.Subscribe, sub)
	if options.SendsRetained(old == nil) && !isShared(sub) {
		r.scans = append(r.scans, sub.Filter)
	}
}

func (r *subscribeRequest) unsubscribe() {
	f := &r.c.feed
	f.locked(func() {
		f.retained.endScans(r.Filters, true)
		for i, filter := range r.Filters {
			if f.drop(filter) {
				r.changes.Unsubscribe = append(r.changes.Unsubscribe, filter)
			} else {
				r.codes[i] = mqttproto.NoSubscription
			}
		}
	})
}
