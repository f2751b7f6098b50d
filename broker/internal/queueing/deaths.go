package queueing

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/internal/amqpwire"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/tenant"
)

// Headers of routed messages, which consumers receive.
const (
	HeaderExchange   = "weir.exchange" // the exchange that routed the record's key, as the tenant names it
	HeaderDeaths     = "weir.deaths"   // see Deaths
	HeaderProperties = "weir.amqp"     // the encoded AMQP properties, less the headers that the record has as its own
)

// RoutedBy returns the exchange of a record. Without one, the record counts as sent to its queue by name.
func RoutedBy(key []byte, headers []batch.Header) (exchange string, routed bool) {
	const keyMax = 255 // as in AMQP; only Kafka's producers can exceed it
	i := slices.IndexFunc(headers, func(h batch.Header) bool { return h.Key == HeaderExchange })
	if i < 0 || len(key) > keyMax || len(headers[i].Value) > keyMax {
		return "", false
	}
	return string(headers[i].Value), true
}

// deathsMax bounds the history of a message. Beyond it the oldest entry is forgotten.
const deathsMax = 32

// deathKeysMax bounds Death.CC.
const deathKeysMax = 8

// Death says how often a queue gave a message up for one reason. The other fields are of the first time.
type Death struct {
	Queue    string   `json:"queue"`
	Reason   string   `json:"reason"` // rejected, expired, maxlen or delivery_limit
	Count    int64    `json:"count"`
	Time     int64    `json:"time"` // Unix milliseconds
	Exchange string   `json:"exchange"`
	Key      string   `json:"key"`
	TTL      *int64   `json:"ttl,omitempty"`   // the message's own, which a dead letter loses
	First    bool     `json:"first,omitempty"` // of all entries
	CC       []string `json:"cc,omitempty"`    // the first deathKeysMax keys of HeaderCC
}

const reasonRejected = "rejected"

// Deaths decodes the value of HeaderDeaths, latest first. Kafka's producers may have written it.
func Deaths(value []byte) (deaths []Death) {
	const bytesMax = deathsMax * 6 * (3*NameMax + deathKeysMax*amqpwire.ShortMax) // each byte of a name may be escaped
	if len(value) == 0 || len(value) > bytesMax || json.Unmarshal(value, &deaths) != nil {
		return nil
	}
	return deaths[:min(len(deaths), deathsMax)]
}

// SummarizeDeaths returns the headers in which RabbitMQ names the first and the latest death.
func SummarizeDeaths(deaths []Death) (table amqpwire.Table) {
	summarize := func(prefix string, d Death) {
		table = table.With(prefix+"queue", amqpwire.String(d.Queue)).With(prefix+"reason", amqpwire.String(d.Reason)).
			With(prefix+"exchange", amqpwire.String(d.Exchange))
	}
	for i, d := range deaths {
		if d.First {
			summarize("x-first-death-", d)
		}
		if i == 0 {
			summarize("x-last-death-", d)
		}
	}
	return table
}

// deadRoute is where a dead letter goes.
type deadRoute struct {
	names         tenant.Namespace // of the other fields
	exchange, key string
	deaths        []Death
	receipts      *receipts // nil unless the dead letter is parked
}

// planDeadRoute adds the death of r to its copy, and addresses that.
func planDeadRoute(p *policy, r, copied *batch.Record, reason queue.Reason, now int64) *deadRoute {
	settings := p.settings.DeadRoute
	names := p.names + tenant.Namespace(settings.HostPrefix)
	name := names.Strip(p.name)
	death := Death{Queue: name, Reason: "delivery_limit", Time: now, Key: name}
	switch reason {
	case queue.Refused:
		death.Reason = reasonRejected
	case queue.Expired:
		death.Reason = "expired"
	case queue.Overflowed:
		death.Reason = "maxlen"
	}
	if ttl := numberHeader(r, headerTTL, -1); ttl >= 0 {
		death.TTL = &ttl
	}
	if exchange, routed := RoutedBy(r.Key, r.Headers); routed {
		death.Exchange, death.Key = exchange, string(r.Key)
	}
	m := envelopeOf(r.Key, r.Headers)
	cc := m.copyKeys(HeaderCC)
	death.CC = cc[:min(len(cc), deathKeysMax)]
	route := &deadRoute{names: names, exchange: settings.Exchange, key: death.Key}
	route.deaths = withDeath(Deaths(header(r, HeaderDeaths)), death)
	if settings.ReplaceKey {
		route.key = settings.Key
	}
	if settings.ReplaceKey && len(m.keys) > 1 {
		copied.Headers = withTypedHeaders(copied.Headers, m.typed.Without(HeaderCC).Without(HeaderBCC))
	}
	history, _ := json.Marshal(route.deaths) // it has only strings and numbers
	copied.Key = []byte(route.key)
	replaced := func(h batch.Header) bool { return h.Key == HeaderExchange || h.Key == HeaderDeaths }
	copied.Headers = append(slices.DeleteFunc(copied.Headers, replaced),
		batch.Header{Key: HeaderExchange, Value: []byte(settings.Exchange)}, batch.Header{Key: HeaderDeaths, Value: history},
		batch.Header{Key: headerSource, Value: []byte(p.names.Strip(p.name))})
	return route
}

func withDeath(deaths []Death, latest Death) []Death {
	latest.First = len(deaths) == 0
	i := slices.IndexFunc(deaths, func(d Death) bool { return d.Queue == latest.Queue && d.Reason == latest.Reason })
	if i >= 0 {
		latest = deaths[i]
		deaths = slices.Delete(deaths, i, i+1)
	}
	latest.Count++
	return slices.Insert(deaths[:min(len(deaths), deathsMax-1)], 0, latest)
}

// closesCycle reports whether a message would return to a queue with no consumer's rejection on its way since.
func closesCycle(deaths []Death, queue string) bool {
	for _, d := range deaths {
		if d.Reason == reasonRejected {
			return false
		}
		if d.Queue == queue {
			return true
		}
	}
	return false
}

// deadCopiesAtOnce bounds the memory of a dead letter that many queues take.
const deadCopiesAtOnce = 16

var errUnroutable = errors.New("no queue takes the message")

// sendDeadLetter follows a Sync, whose outcome is synced.
func (r *Routes) sendDeadLetter(route *deadRoute, record *batch.Record, synced error, done func(error)) {
	w := traversal{r: r, m: envelopeOf(record.Key, record.Headers)}
	err := w.run(route.names, route.names.Add(route.exchange))
	if errors.Is(err, ErrNotFound) {
		err = nil
	}
	inCycle := func(t *replica.Topic) bool {
		return closesCycle(route.deaths, route.names.Strip(cmp.Or(queueOf(t).Name, t.Name)))
	}
	w.now, w.later = slices.DeleteFunc(w.now, inCycle), slices.DeleteFunc(w.later, inCycle)
	routed := len(w.now)+len(w.delaying) > 0
	if route.receipts != nil {
		route.receipts.skipReached(&w)
	}
	var targets Targets
	err = cmp.Or(synced, err, checkTargets(w.now, record))
	if err == nil {
		targets, err = w.targets(record)
	}
	if err == nil && targets.Len() == 0 && routed && route.receipts != nil {
		done(nil) // the queues that lacked a copy were unbound or deleted
		return
	}
	if err != nil || targets.Len() == 0 {
		done(cmp.Or(err, errUnroutable))
		return
	}
	r.expectPriority(record.Headers, w.now...)
	recordFor := func(*topicconfig.Queue) batch.Record { return *record }
	g := &gathering{s: r.s, waiting: targets, atOnce: deadCopiesAtOnce, recordFor: recordFor, done: done}
	g.site = callsite.AppendDeadRouted
	g.receipts = route.receipts
	g.scatter()
}

// checkTargets finds the failures that last. Otherwise each attempt would give the other queues another copy.
func checkTargets(targets []*replica.Topic, record *batch.Record) error {
	for _, t := range targets {
		if offline := t.Partitions[forward.PartitionOf(record.Key, len(t.Partitions))].Offline; offline != "" {
			return replica.Explain(replica.ErrStorage, offline)
		}
		if sizeOf(record) > t.Config().MaxBatchBytes {
			return replica.Explain(batch.ErrTooLarge,
				fmt.Sprintf("the message is too large for %s; unbind it, or raise a Kafka topic's max.message.bytes", t.Name))
		}
	}
	return nil
}
