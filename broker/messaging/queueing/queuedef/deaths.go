package queuedef

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/internal/host"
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

// DeathKeysMax bounds Death.CC.
const DeathKeysMax = 8

// Death says how often one queue has made a message a dead letter for one reason. The fields other than Count describe
// the first time.
type Death struct {
	Queue    string   `json:"queue"`
	Reason   string   `json:"reason"` // rejected, expired, maxlen or delivery_limit
	Count    int64    `json:"count"`
	Time     int64    `json:"time"` // Unix milliseconds
	Exchange string   `json:"exchange"`
	Key      string   `json:"key"`
	TTL      *int64   `json:"ttl,omitempty"`   // the message's own, which a dead letter loses
	First    bool     `json:"first,omitempty"` // it is the message's first death
	CC       []string `json:"cc,omitempty"`    // the first DeathKeysMax keys of HeaderCC
}

// ReasonRejected is the Death.Reason of a message that a consumer has rejected.
const ReasonRejected = "rejected"

// Deaths decodes the value of HeaderDeaths, latest first. Kafka's producers may have written it.
func Deaths(value []byte) []Death {
	const bytesMax = deathsMax * 6 * (3*NameMax + DeathKeysMax*amqpwire.ShortMax) // each byte of a name may be escaped
	if len(value) == 0 || len(value) > bytesMax {
		return nil
	}
	var deaths []Death // declared only here, because it escapes to the heap
	if json.Unmarshal(value, &deaths) != nil {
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

// DeadLetterRoute is where a dead letter goes.
type DeadLetterRoute struct {
	Names          tenant.Namespace // of the other fields
	Exchange, Key  string
	Deaths         []Death
	ReachedTargets *ReachedTargets // nil unless the dead letter is parked
	Grantor        *Grantor        // nil unless the DeadRoute is open; zero if its user was not recorded
}

// WithDeath returns a history of deaths with one more at its front. It may change its argument.
func WithDeath(deaths []Death, latest Death) []Death {
	latest.First = len(deaths) == 0
	i := slices.IndexFunc(deaths, func(d Death) bool { return d.Queue == latest.Queue && d.Reason == latest.Reason })
	if i >= 0 {
		latest = deaths[i]
		deaths = slices.Delete(deaths, i, i+1)
	}
	latest.Count++
	return slices.Insert(deaths[:min(len(deaths), deathsMax-1)], 0, latest)
}

// ClosesCycle reports whether sending a dead letter to a queue would close a cycle: the message has died in that queue
// before, and no consumer has rejected it then or since.
func ClosesCycle(deaths []Death, queue string) bool {
	for _, d := range deaths {
		if d.Reason == ReasonRejected {
			return false
		}
		if d.Queue == queue {
			return true
		}
	}
	return false
}

// ReachedTargets lists the targets that have a durable copy of one parked dead letter, so that a retry gives none of
// them a second. The copies add to it from their own tasks, and the leader reads it after the last of them has ended.
type ReachedTargets struct {
	mu      host.Mutex
	reached []queue.Target // sorted
}

// NewReachedTargets continues the sorted list of an earlier attempt.
func NewReachedTargets(h host.Host, reached []queue.Target) *ReachedTargets {
	r := &ReachedTargets{reached: slices.Clone(reached)}
	r.mu.Init(h)
	return r
}

func (r *ReachedTargets) find(target queue.Target) (at int, found bool) {
	return slices.BinarySearchFunc(r.reached, target, func(a, b queue.Target) int { return bytes.Compare(a[:], b[:]) })
}

// Add notes that a target's copy is durable.
func (r *ReachedTargets) Add(target queue.Target) {
	r.mu.Lock()
	defer r.mu.Unlock()
	at, _ := r.find(target)
	r.reached = slices.Insert(r.reached, at, target)
}

// Has reports whether a target has its copy. No copy may be on its way.
func (r *ReachedTargets) Has(target queue.Target) bool {
	_, found := r.find(target)
	return found
}

// List returns the targets that have their copy. No copy may be on its way.
func (r *ReachedTargets) List() []queue.Target { return r.reached }
