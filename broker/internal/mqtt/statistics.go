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

	"github.com/weirmq/weir/broker/internal/mqtt/mqttproto"
	"github.com/weirmq/weir/broker/internal/mqtt/mqttsession"
	"github.com/weirmq/weir/host"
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
	dropped                atomic.Int64
	latest                 atomic.Pointer[statisticsReport]
}

type traffic struct{ packets, bytes, messages, payload atomic.Int64 }

// statisticsReport has the same topics each time, in the same order.
type statisticsReport struct {
	at       host.Time
	messages []*message
}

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

// update queues the values that have changed, once the client has taken the last. It reports whether there are any.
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
