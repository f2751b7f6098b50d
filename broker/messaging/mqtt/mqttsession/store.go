package mqttsession

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/google/btree"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/messaging/mqtt/mqttproto"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/internal/invariant"
)

// Store is the sessions of one partition, and their outbox: the wills and QoS 2 messages that have yet to be appended
// to their topics.
//
// A session has at most one holder, and only that connection's commands change it; those of an earlier one are fenced.
// A repeated Update changes nothing. A will or a QoS 2 message enters the outbox in the same command that changes the
// session, so no crash can separate the two (rules 72 and 74).
//
// Execution is deterministic, because the time is part of each command. The Store has no lock: its owner calls it under
// the mutex of the partition's runtime, and checkpoints use a copy of their own.
type Store struct {
	sessions map[string]*Session
	outbox   []Outgoing // by number
	numbered uint64     // messages that have ever entered the outbox
	sealed   *Batch     // the batch that is fixed as the next to append, or nil

	// Derived from the above.
	due         *btree.BTreeG[deadline]  // when each offline session needs an Expire
	held        map[Broker]int           // how many sessions each broker's connections hold
	unsent      map[string]int           // messages in the outbox, by client
	members     map[sharedFilter]int     // how many sessions have each shared subscription
	offline     map[tenant.Namespace]int // how many sessions of each tenant have no connection
	bytes       int                      // of the sessions
	outboxBytes int
}

// Outgoing is a message in the outbox.
type Outgoing struct {
	Message
	Number uint64
	Client string
}

type sharedFilter struct {
	namespace tenant.Namespace
	filter    string
}

type deadline struct {
	at     int64
	client string
}

// NewStore returns an empty Store.
func NewStore() *Store {
	earlier := func(a, b deadline) bool { return a.at < b.at || a.at == b.at && a.client < b.client }
	return &Store{
		sessions: map[string]*Session{}, due: btree.NewG(16, earlier), held: map[Broker]int{}, unsent: map[string]int{},
		members: map[sharedFilter]int{}, offline: map[tenant.Namespace]int{},
	}
}

// Apply decodes and executes an entry of the log.
func (st *Store) Apply(record []byte) error {
	c, err := DecodeCommand(record)
	if err == nil {
		st.Execute(c)
	}
	return err
}

// Execute applies a durable command, and keeps references to its contents.
func (st *Store) Execute(c *Command) Result {
	switch c.Kind {
	case Seal:
		st.sealed = c.Batch
		return Result{}
	case Forwarded:
		st.forwarded(c.Batch)
		return Result{}
	}
	s := st.take(c.Client)
	if s != nil && s.Will.isFrom(c.Revoked) {
		s.Will = nil
	}
	before := s.tenure()
	var result Result
	switch {
	case c.Kind == Connect:
		s, result = st.connect(c, s)
	case c.Kind == Expire:
		s = st.expire(c, s)
	case s == nil || s.Holder != c.Holder:
		result.Verdict = Fenced
	case c.Kind == Update:
		st.update(c, s)
	case c.Kind == Disconnect:
		s = st.disconnect(c, s)
	}
	if !invariant.Holds(before.mayBecome(s.tenure(), c.Kind), invariant.SessionTransition) {
		invariant.Fail(invariant.SessionTransition, "command %d takes session %q from %v to %v",
			c.Kind, c.Client, before, s.tenure())
	}
	st.put(c.Client, s)
	return result
}

// tenure is a session's holder with its latest Update. It is zero if the session is absent or offline.
type tenure struct {
	holder   Holder
	sequence uint64
}

func (s *Session) tenure() tenure {
	if s == nil || s.Holder == (Holder{}) {
		return tenure{}
	}
	return tenure{s.Holder, s.Sequence}
}

// mayBecome reports whether a command of that kind can lead from t to next.
func (t tenure) mayBecome(next tenure, by Kind) bool {
	switch {
	case next == t:
		return true
	case next.holder == t.holder:
		return by == Update && next.sequence > t.sequence
	}
	return by == Connect && next.sequence == 0 || by == Disconnect && next == tenure{}
}

// take removes a session from the store and its indexes, so that it can be changed.
func (st *Store) take(client string) *Session {
	s := st.sessions[client]
	if s == nil {
		return nil
	}
	delete(st.sessions, client)
	st.countMember(client, s, -1)
	st.bytes -= len(client) + s.Size()
	indexed := st.unindex(client, s)
	if !invariant.Holds(indexed && st.bytes >= 0 && (st.bytes == 0) == (len(st.sessions) == 0), invariant.SessionIndexes) {
		invariant.Fail(invariant.SessionIndexes, "session %q (indexed: %t) leaves %d sessions of %d bytes",
			client, indexed, len(st.sessions), st.bytes)
	}
	return s
}

// unindex removes a session from due or held, and reports whether it was there.
func (st *Store) unindex(client string, s *Session) bool {
	if s.Holder == (Holder{}) {
		st.countOffline(client, -1)
		_, found := st.due.Delete(deadline{s.dueAt(), client})
		return found
	}
	st.held[s.Holder.Broker]--
	left := st.held[s.Holder.Broker]
	if left == 0 {
		delete(st.held, s.Holder.Broker)
	}
	return left >= 0
}

// put undoes take. s may be nil.
func (st *Store) put(client string, s *Session) {
	if s == nil {
		return
	}
	st.sessions[client] = s
	st.countMember(client, s, 1)
	st.bytes += len(client) + s.Size()
	if s.Holder == (Holder{}) {
		st.countOffline(client, 1)
		st.due.ReplaceOrInsert(deadline{s.dueAt(), client})
	} else {
		st.held[s.Holder.Broker]++
	}
}

func (st *Store) countOffline(client string, change int) {
	n := tenant.Of(client)
	st.offline[n] += change
	if st.offline[n] == 0 {
		delete(st.offline, n)
	}
}

// Offline returns how many sessions of a namespace have no connection.
func (st *Store) Offline(n tenant.Namespace) int { return st.offline[n] }

func (st *Store) countMember(client string, s *Session, change int) {
	first, _ := s.find(mqttproto.SharePrefix)
	for _, sub := range s.Subscriptions[first:] {
		if !strings.HasPrefix(sub.Filter, mqttproto.SharePrefix) {
			return
		}
		key := sharedFilter{tenant.Of(client), sub.Filter}
		st.members[key] += change
		if st.members[key] == 0 {
			delete(st.members, key)
		}
	}
}

// HasMember reports whether any session has a shared subscription.
func (st *Store) HasMember(n tenant.Namespace, filter string) bool {
	return st.members[sharedFilter{n, filter}] > 0
}

// Keys returns the sorted keys of all sessions.
func (st *Store) Keys() []string { return slices.Sorted(maps.Keys(st.sessions)) }

func (st *Store) connect(c *Command, s *Session) (*Session, Result) {
	var previous Holder
	if s != nil {
		if s.Holder == c.Holder { // the response to its first attempt was lost
			return s, Result{Session: s}
		}
		previous = s.Holder
		if previous != (Holder{}) {
			s.Holder, s.OfflineAt = Holder{}, c.Now
		}
		if c.Clean {
			s.Expiry = 0
		}
		s = st.expire(c, s)
	}
	resumed := s != nil
	if !resumed {
		s = &Session{}
	}
	s.Holder, s.Sequence, s.Resumed, s.OfflineAt = c.Holder, 0, resumed, 0
	s.Expiry, s.Will, s.User = c.Expiry, c.Will, c.User
	return s, Result{Previous: previous, Session: s}
}

func (st *Store) update(c *Command, s *Session) {
	if c.Sequence <= s.Sequence {
		return
	}
	s.Sequence = c.Sequence
	s.setProgress(c.Progress)
	for _, filter := range c.Changes.Unsubscribe {
		if i, found := s.find(filter); found {
			s.Subscriptions = slices.Delete(s.Subscriptions, i, i+1)
		}
	}
	for _, sub := range c.Changes.Subscribe {
		if i, found := s.find(sub.Filter); found {
			s.Subscriptions[i] = sub
		} else {
			s.Subscriptions = slices.Insert(s.Subscriptions, i, sub)
		}
	}
	for _, id := range c.Changes.Release {
		if i, found := slices.BinarySearch(s.Received, id); found {
			s.Received = slices.Delete(s.Received, i, i+1)
		}
	}
	for _, id := range c.Changes.Receive {
		if i, found := slices.BinarySearch(s.Received, id); !found {
			s.Received = slices.Insert(s.Received, i, id)
		}
	}
	for _, m := range c.Changes.Publish {
		st.publish(c, m)
	}
}

func (s *Session) find(filter string) (int, bool) {
	return slices.BinarySearchFunc(s.Subscriptions, filter, func(sub Subscription, filter string) int {
		return strings.Compare(sub.Filter, filter)
	})
}

func (s *Session) setProgress(p *Progress) {
	if p == nil {
		return
	}
	if p.Topic != s.Progress.Topic { // the subscriptions cover all of a log that was created again
		for i := range s.Subscriptions {
			s.Subscriptions[i].From = nil
		}
	}
	s.Progress = *p
}

func (st *Store) disconnect(c *Command, s *Session) *Session {
	s.setProgress(c.Progress)
	s.Holder, s.OfflineAt, s.Expiry = Holder{}, c.Now, c.Expiry
	if c.Clean {
		s.Will = nil
	}
	return st.expire(c, s)
}

// expire does what is due for an offline session, and returns nil if it has ended.
func (st *Store) expire(c *Command, s *Session) *Session {
	if s == nil || s.Holder != (Holder{}) {
		return s
	}
	now := max(c.Now, s.OfflineAt) // a delay of 0 has passed whatever the clocks say
	if s.Will != nil && s.dueAt() <= now {
		st.publish(c, s.Will.Message)
		s.Will = nil
	}
	if s.dueAt() <= now {
		return nil
	}
	return s
}

func (st *Store) publish(c *Command, m Message) {
	m.Timestamp = c.Now
	st.numbered++
	st.enqueue(Outgoing{Message: m, Number: st.numbered, Client: c.Client})
}

func (st *Store) enqueue(o Outgoing) {
	st.outbox = append(st.outbox, o)
	st.unsent[o.Client]++
	st.outboxBytes += len(o.Client) + o.Size()
}

func (b *Batch) has(o *Outgoing) bool {
	_, found := slices.BinarySearch(b.Numbers, o.Number)
	return found
}

// forwarded ends the sealed batch, if b names it. Its messages leave the outbox, unless the batch had their retained
// copies: the messages themselves then still have to be appended.
func (st *Store) forwarded(b *Batch) {
	if st.sealed == nil || st.sealed.ProducerID != b.ProducerID || st.sealed.ProducerEpoch != b.ProducerEpoch {
		return
	}
	b, st.sealed = st.sealed, nil
	var kept []Outgoing
	for _, o := range st.outbox {
		switch {
		case !b.has(&o):
			kept = append(kept, o)
		case b.Retained:
			o.Retain = false
			kept = append(kept, o)
		default:
			st.outboxBytes -= len(o.Client) + o.Size()
			st.unsent[o.Client]--
			if st.unsent[o.Client] == 0 {
				delete(st.unsent, o.Client)
			}
		}
	}
	st.outbox = kept
	empty := len(kept) == 0
	if !invariant.Holds(empty == (st.outboxBytes == 0) && empty == (len(st.unsent) == 0), invariant.SessionIndexes) {
		invariant.Fail(invariant.SessionIndexes, "an outbox of %d messages counts %d bytes and %d clients",
			len(kept), st.outboxBytes, len(st.unsent))
	}
}

// Outdate is called after the log has lost commands, which may have included Disconnects. It drops all wills, and
// assigns each held session to a broker epoch that never existed, so that its connection counts as gone.
func (st *Store) Outdate() {
	for _, client := range st.Keys() {
		s := st.take(client)
		if s.Holder != (Holder{}) {
			s.Holder.Epoch = -1
		}
		s.Will = nil
		st.put(client, s)
	}
}

// Session returns a session, which the caller must not change, or nil.
func (st *Store) Session(client string) *Session { return st.sessions[client] }

// Memory estimates the heap of the store, which exceeds the size of its snapshot.
func (st *Store) Memory() int { return st.bytes + st.outboxBytes }

// OutboxBytes is the outbox's part of Memory.
func (st *Store) OutboxBytes() int { return st.outboxBytes }

// HasUnsent reports whether the outbox has a message of that client.
func (st *Store) HasUnsent(client string) bool { return st.unsent[client] > 0 }

// Unsent returns how many messages of a client the outbox has.
func (st *Store) Unsent(client string) int { return st.unsent[client] }

// Leaving returns how many messages of each client will leave the outbox with the sealed batch.
func (st *Store) Leaving() map[string]int {
	if st.sealed == nil || st.sealed.Retained {
		return nil
	}
	counts := map[string]int{}
	for i := range st.outbox {
		if o := &st.outbox[i]; st.sealed.has(o) {
			counts[o.Client]++
		}
	}
	return counts
}

// Brokers returns the brokers whose connections hold sessions.
func (st *Store) Brokers() []Broker {
	return slices.SortedFunc(maps.Keys(st.held), func(a, b Broker) int {
		return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Epoch, b.Epoch))
	})
}

// Disconnects returns the commands that end up to limit connections of a broker that is gone.
func (st *Store) Disconnects(gone Broker, limit int) (commands []*Command) {
	for _, client := range st.Keys() {
		if s := st.sessions[client]; s.Holder.Broker == gone && s.Holder.Conn != 0 && len(commands) < limit {
			commands = append(commands, &Command{Kind: Disconnect, Client: client, Holder: s.Holder, Expiry: s.Expiry})
		}
	}
	return commands
}

// Expirations returns up to limit commands that are due, and when the next one is; that is 0 if there is none.
func (st *Store) Expirations(now int64, limit int) (commands []*Command, next int64) {
	st.due.Ascend(func(d deadline) bool {
		if d.at > now || len(commands) == limit {
			next = d.at
			return false
		}
		commands = append(commands, &Command{Kind: Expire, Client: d.client})
		return true
	})
	return commands, next
}

// NextBatch chooses messages that can be sealed together: the oldest, and others for the same partition, up to
// maxBytes. A retained copy goes before its message, and no message overtakes another for its partition. The result has
// no topic or producer yet, and is nil if the outbox is empty.
func (st *Store) NextBatch(partitionOf func(*batch.Record) int32, maxBytes int) *Batch {
	if len(st.outbox) == 0 {
		return nil
	}
	b := &Batch{Retained: st.outbox[0].Retain}
	if !b.Retained {
		b.Partition = partitionOf(&st.outbox[0].Record)
	}
	namespace := st.NextNamespace()
	for i := range st.outbox {
		o := &st.outbox[i]
		if tenant.Of(o.Client) != namespace {
			continue
		}
		if b.Retained && !o.Retain || !b.Retained && partitionOf(&o.Record) != b.Partition {
			continue
		}
		maxBytes -= o.Size()
		if i > 0 && (maxBytes < 0 || o.Retain != b.Retained) {
			break
		}
		b.Numbers = append(b.Numbers, o.Number)
	}
	return b
}

// NextNamespace returns the tenant whose topics NextBatch is for.
func (st *Store) NextNamespace() tenant.Namespace {
	if len(st.outbox) == 0 {
		return ""
	}
	return tenant.Of(st.outbox[0].Client)
}

// Key returns the name under which the session of a client identifier is stored, and from which tenant.Of tells its
// tenant. If an identifier without a tenant looks like a tenant's, it gets the prefix U+0000, which no identifier
// contains.
func Key(n tenant.Namespace, clientID string) string {
	if n == "" && tenant.Of(clientID) != "" {
		return "\x00" + clientID
	}
	return n.Add(clientID)
}

// Sealed returns the batch that has to be appended next with its messages, or nil.
func (st *Store) Sealed() (_ *Batch, messages []Message) {
	if st.sealed == nil {
		return nil, nil
	}
	for i := range st.outbox {
		if st.sealed.has(&st.outbox[i]) {
			messages = append(messages, st.outbox[i].Message)
		}
	}
	return st.sealed, messages
}
