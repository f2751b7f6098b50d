package mqtt

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/messaging/mqtt/mqttproto"
	"github.com/weirmq/weir/broker/messaging/mqtt/mqttsession"
	"github.com/weirmq/weir/internal/host"
)

const (
	// systemPrefix begins the topics of a broker's statistics.
	systemPrefix = "$SYS/"
	// bridgeStateFilter matches the only such topics that clients publish to.
	bridgeStateFilter = "$SYS/broker/connection/+/state"
	// statisticsInterval is mosquitto's default.
	statisticsInterval = 10 * time.Second
)

// statistics count the clients of one namespace on this broker.
type statistics struct {
	clients, subscriptions atomic.Int64
	received, sent         traffic
	dropped, connects      atomic.Int64
	sample                 atomic.Pointer[statisticsSample]
	latest                 atomic.Pointer[statisticsReport]
}

type traffic struct{ packets, bytes, messages, payload atomic.Int64 }

// loadMinutes are the time constants of the load averages.
var loadMinutes = [...]int{1, 5, 15}

// load has the moving averages of a counter, in units a minute.
type load struct {
	name     string
	count    int64
	averages [len(loadMinutes)]float64
}

// statisticsSample is what each tick computes.
type statisticsSample struct {
	loads            []load
	offline, maximum int64 // clients
}

func (st *statistics) loads() []load {
	return []load{
		{name: "messages/received", count: st.received.packets.Load()},
		{name: "messages/sent", count: st.sent.packets.Load()},
		{name: "bytes/received", count: st.received.bytes.Load()},
		{name: "bytes/sent", count: st.sent.bytes.Load()},
		{name: "publish/received", count: st.received.messages.Load()},
		{name: "publish/sent", count: st.sent.messages.Load()},
		{name: "publish/dropped", count: st.dropped.Load()},
		{name: "connections", count: st.connects.Load()},
	}
}

func (h *hub) sampleStatistics() {
	st := &h.stats
	last, next := st.sample.Load(), &statisticsSample{loads: st.loads()}
	for i, before := range last.loads {
		l := &next.loads[i]
		rate := float64(l.count-before.count) / tickInterval.Minutes()
		for j, minutes := range loadMinutes {
			l.averages[j] = before.averages[j] + (rate-before.averages[j])*tickInterval.Minutes()/float64(minutes)
		}
	}
	for _, p := range h.s.owner.router.Open() {
		_ = p.Do(func() { next.offline += int64(p.store.Offline(h.namespace)) }) // or else its next owner counts them
	}
	next.maximum = max(last.maximum, next.offline+st.clients.Load())
	st.sample.Store(next)
}

// statisticsReport has the same topics each time, in the same order.
type statisticsReport struct {
	at       host.Time
	messages []*message
}

// countSent counts a write. It finds the packets by their fixed headers: one byte, and the length of the body. The
// length of the last one includes the payload of w.large, so size may end beyond w.packets.
func (st *statistics) countSent(w *write) {
	size, packets := 0, int64(0)
	for ; size < len(w.packets); packets++ {
		length, n := binary.Uvarint(w.packets[size+1:])
		size += 1 + n + int(length)
	}
	st.sent.packets.Add(packets)
	st.sent.bytes.Add(int64(size))
	st.sent.messages.Add(int64(w.deliveries))
	st.sent.payload.Add(int64(w.payload))
}

// report returns statistics that are at most a tick old, under mosquitto's names.
func (h *hub) report() *statisticsReport {
	st, now := &h.stats, h.s.h.Now()
	if r := st.latest.Load(); r != nil && now.Sub(r.at) < tickInterval {
		return r
	}
	r := &statisticsReport{at: now}
	add := func(name, value string) {
		m := &message{partition: mqttsession.RetainedPartition, size: messageBytes}
		m.Topic, m.Payload, m.Retain = systemPrefix+"broker/"+name, []byte(value), true
		r.messages = append(r.messages, m)
	}
	count := func(name string, n int64) { add(name, strconv.FormatInt(n, 10)) }
	countTraffic := func(direction string, t *traffic) {
		count("messages/"+direction, t.packets.Load())
		count("bytes/"+direction, t.bytes.Load())
		count("publish/messages/"+direction, t.messages.Load())
		count("publish/bytes/"+direction, t.payload.Load())
	}
	add("version", "weir")
	add("uptime", fmt.Sprintf("%d seconds", now.Sub(h.s.startedAt)/time.Second))
	count("clients/connected", st.clients.Load())
	count("clients/active", st.clients.Load())
	sample := st.sample.Load()
	total := st.clients.Load() + sample.offline
	count("clients/disconnected", sample.offline)
	count("clients/total", total)
	count("clients/maximum", max(total, sample.maximum))
	for _, l := range sample.loads {
		for i, minutes := range loadMinutes {
			add(fmt.Sprintf("load/%s/%dmin", l.name, minutes), fmt.Sprintf("%.2f", l.averages[i]))
		}
	}
	count("subscriptions/count", st.subscriptions.Load())
	count("retained messages/count", h.retained.count())
	countTraffic("received", &st.received)
	countTraffic("sent", &st.sent)
	count("publish/messages/dropped", st.dropped.Load())
	st.latest.Store(r)
	return r
}

// systemFeed is the statistics that a connection has yet to be sent. They have QoS 0 and no offset. c.mu guards it.
type systemFeed struct {
	subscriptions []*subscription
	seen          *statisticsReport
	queue         []delivery
}

func isSystem(name string) bool { return strings.HasPrefix(name, systemPrefix) }

func (f *systemFeed) add(sub *subscription) {
	if isSystem(sub.Filter) {
		f.subscriptions = append(f.subscriptions, sub)
	}
}

func (f *systemFeed) remove(sub *subscription) {
	f.subscriptions = slices.DeleteFunc(f.subscriptions, func(other *subscription) bool { return other == sub })
}

// greet queues the current values as the retained messages of a new subscription.
func (f *systemFeed) greet(h *hub, sub *subscription) {
	if !isSystem(sub.Filter) {
		return
	}
	r := h.report()
	f.seen = cmp.Or(f.seen, r)
	for _, m := range r.messages {
		if mqttproto.Matches(sub.Filter, m.Topic) && len(f.queue) < outgoingMax {
			d, _ := newDelivery(m, sub)
			d.retain = true
			f.queue = append(f.queue, d)
		}
	}
}

// update queues the values that have changed, at most every statisticsInterval and only when the client has taken the
// previous ones. It reports whether it has queued any.
func (f *systemFeed) update(h *hub, now host.Time) bool {
	if len(f.subscriptions) == 0 || len(f.queue) > 0 || f.seen != nil && now.Sub(f.seen.at) < statisticsInterval {
		return false
	}
	r := h.report()
	for i, m := range r.messages {
		if f.seen != nil && bytes.Equal(m.Payload, f.seen.messages[i].Payload) {
			continue
		}
		matches := slices.DeleteFunc(slices.Clone(f.subscriptions), func(sub *subscription) bool {
			return !mqttproto.Matches(sub.Filter, m.Topic)
		})
		if d, covered := newDelivery(m, matches...); covered {
			f.queue = append(f.queue, d)
		}
	}
	f.seen = r
	return len(f.queue) > 0
}
