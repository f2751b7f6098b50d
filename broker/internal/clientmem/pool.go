package clientmem

import (
	"cmp"
	"math"
	"sync/atomic"
)

// Kind is a kind of client state.
type Kind int

// The kinds.
const (
	Coordinators Kind = iota
	Producers
	Queues
	Connections
	ReadBuffers
	FetchSessions
	Quotas
	Passwords
	Subscriptions // of MQTT, with retained messages; the channels and consumers of AMQP
	Deliveries    // messages that wait for MQTT subscribers and AMQP consumers
	Calls         // of RocketMQ's clients, in progress
	Tunnels       // frames between an entry broker and its target
	kinds
)

// unlimited is the limit of a share without one. Callers can add to it without overflow.
const unlimited = math.MaxInt / 2

// reserved is what each kind can get whatever the others hold, in 64ths of the pool. MQTT's kinds have no part,
// which every broker would lose whether it serves MQTT or not: each of its connections gets a little without asking.
var reserved = [kinds]int64{
	Coordinators: 16, Producers: 4, Connections: 4, ReadBuffers: 2, FetchSessions: 1, Quotas: 1, Passwords: 1,
	Queues: 1,
}

// Pool counts estimated bytes of heap. Any task may use it. It refuses nothing: each user compares with its share's
// limit before it admits a newcomer, and counts stored state even beyond it.
type Pool struct {
	size   int64
	used   [kinds]atomic.Int64
	owners sketch
}

// NewPool returns a pool of size bytes. 0 is no limit.
func NewPool(size int64) *Pool { return &Pool{size: cmp.Or(size, unlimited)} }

// Used returns the bytes that all kinds hold.
func (p *Pool) Used() (n int64) {
	for k := range kinds {
		n += p.used[k].Load()
	}
	return n
}

// Share returns a kind's access to the pool. It gets at most ceiling bytes; 0 is all that the others leave. The
// pool may be nil.
func (p *Pool) Share(k Kind, ceiling int64) Share {
	return Share{pool: p, kind: k, ceiling: cmp.Or(ceiling, unlimited)}
}

// Share is one kind's part of a Pool. The zero value is unlimited and counts nothing.
type Share struct {
	pool           *Pool
	kind           Kind
	ceiling        int64
	tenant, member Owner // see For
}

// Add counts bytes that the kind has taken or, if negative, given back.
func (s Share) Add(bytes int64) {
	if s.pool != nil {
		s.pool.used[s.kind].Add(bytes)
		s.Attribute(bytes)
	}
}

// Reserved returns the bytes below which Limit never falls.
func (s Share) Reserved() int64 {
	if s.pool == nil {
		return unlimited
	}
	return min(s.ceiling, s.pool.reservedFor(s.kind))
}

// Limit returns how many bytes the kind may hold now.
func (s Share) Limit() int64 {
	if s.pool == nil {
		return unlimited
	}
	left := s.pool.size
	for k := range kinds {
		if k != s.kind {
			left -= max(s.pool.used[k].Load(), s.pool.reservedFor(k))
		}
	}
	if s.kind == ReadBuffers { // they only save time, and must not take what heavy owners have left to light ones
		left /= 2
	}
	return max(s.Reserved(), min(left, s.ceiling))
}

// Fits reports whether the kind, and the owners given to For, may take so many more bytes.
func (s Share) Fits(bytes int64) bool {
	return s.pool == nil || bytes <= s.FairPart(s.Limit()-s.pool.used[s.kind].Load())
}

func (p *Pool) reservedFor(k Kind) int64 { return p.size / 64 * reserved[k] }
