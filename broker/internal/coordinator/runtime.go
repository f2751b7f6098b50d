package coordinator

import (
	"errors"
	"maps"
	"slices"
	"sort"

	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/invariant"
	"github.com/weirmq/weir/internal/window"
	"github.com/weirmq/weir/wal/stream"
)

// State connects an I/O-free state machine to a Runtime, which calls every method with its mutex held. K names the
// unit that records and timers belong to, such as a group.
type State[K any] interface {
	// TimerFired is called once the time given to Runtime.SetTimer has come.
	TimerFired(key K)
	// Persisted reports, in the order of Runtime.Append, that a record is durable.
	Persisted(key K, id uint64, record []byte)
	// Stopped is called once if Runtime.Begin was. Responses that it leaves pending fail with ErrNotCoordinator.
	Stopped()
	// Replay replaces Persisted after Stopped: it applies the record to the durable state and does nothing else.
	Replay(record []byte) error
	// DurableState encodes the state that the durable records lead to.
	DurableState() []byte
}

// Runtime runs a coordinator's state machine on one partition of an internal topic, with one record at each offset. It
// supplies what every coordinator needs and no state machine may do itself: the lock, the appends, the timers and the
// responses that wait for them. A type that embeds it and adds Restore and Serve is a replica.Machine. K is the key of
// State, and R is a response.
//
// Three kinds of task enter the State, always under mu:
//
//	requests               Do, Ask and Submit run in the caller's task, and may queue records with Append
//	the runtime's task     fires the timers, and passes the queued records to the WAL without holding mu
//	the WAL's commit task  reports each durable record to State.Persisted
//
// Records reach the log in the order of Append, and are reported in that order. A State that replies only from
// Persisted or AfterDurable therefore never tells a client of a change that a failover could undo (rule 29).
//
// A move, a close or a failed append stops the runtime for good. Pending requests then fail with ErrNotCoordinator, and
// their clients retry at the next coordinator. Records that were already in the WAL may still become durable. They go
// to State.Replay, so that the snapshot for the next coordinator matches the log exactly.
//
// Append, SetTimer, Expect, Pending, Reply, AfterDurable and AfterRecord need the mutex: call them from State, Begin,
// Do or Ask.
type Runtime[K, R any] struct {
	sup      *supervisor.Supervisor
	replica  *replica.Replica
	task     string
	windows  Windows
	state    State[K]
	next     int64 // offset of the next record; used by Place only, which the WAL's lock serializes
	finished supervisor.Gate

	mu       host.Mutex // guards the fields below, and state
	token    uint64
	waiting  map[uint64]func(R, error)
	appends  []*recordDraft[K, R] // oldest first
	timers   []timer[K]           // by time
	barriers []barrier            // by count
	appended int64                // records passed to Append
	durable  int64                // of those, durable
	stopped  bool
	wake     host.Parker // the task's; nil before Begin
	quit     func()      // cancels the task's scope
}

type timer[K any] struct {
	at  host.Time
	key K
}

// barrier waits until count records are durable.
type barrier struct {
	count int64
	done  func(error)
}

// Windows names the two moments at which the simulator may inject a fault into a coordinator: just before a record is
// appended, and just after it is durable.
type Windows struct{ Decided, Durable window.ID }

// Init prepares the runtime of r, in replica.Kind.NewMachine. task names its task.
func (rt *Runtime[K, R]) Init(sup *supervisor.Supervisor, r *replica.Replica, task string, w Windows, state State[K]) {
	rt.sup, rt.replica, rt.task, rt.windows, rt.state = sup, r, task, w, state
	rt.waiting = map[uint64]func(R, error){}
	rt.mu.Init(sup.Host)
	rt.finished.Init(sup.Host)
}

// Begin calls load with the mutex held and starts the task, in replica.Machine.Serve.
func (rt *Runtime[K, R]) Begin(load func()) {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	rt.next = rt.replica.Start
	load()
	if rt.stopped { // closed while it was opening
		rt.state.Stopped()
	}
	rt.wake = rt.sup.Host.Parker()
	rt.sup.Host.Go(rt.sup.Root, rt.task, rt.run)
}

// Drain implements replica.Machine. Records that are not in the WAL yet are dropped.
func (rt *Runtime[K, R]) Drain() { rt.stop() }

// Yield implements replica.Machine. A drained coordinator serves no reads.
func (*Runtime[K, R]) Yield() {}

// Close implements replica.Machine.
func (rt *Runtime[K, R]) Close(error) { rt.stop() }

// Wait implements replica.Machine.
func (rt *Runtime[K, R]) Wait(sc *host.Scope) error { return rt.finished.Wait(sc) }

// Snapshot implements replica.Machine.
func (rt *Runtime[K, R]) Snapshot(end int64) []byte {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	r := rt.replica
	invariant.Check(r.Start+rt.durable == end, invariant.SealFinal,
		"coordinator partition %d epoch %d is sealed at %d, its state is of %d", r.Index, r.Epoch, end, r.Start+rt.durable)
	return rt.state.DurableState()
}

// Do calls fn with the mutex held, or returns ErrNotCoordinator if the runtime has stopped.
func (rt *Runtime[K, R]) Do(fn func()) error {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	//guard:refuse stopped
	if rt.stopped {
		return ErrNotCoordinator
	}
	fn()
	return nil
}

// Locked calls fn with the mutex held, even if the runtime has stopped. fn must not append.
func (rt *Runtime[K, R]) Locked(fn func()) {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	fn()
}

// Pending returns how many requests wait for their Reply.
func (rt *Runtime[K, R]) Pending() int { return len(rt.waiting) }

// Ask is Do for a request, and waits for the Reply with its token. Before it reports something that wrote no record,
// the caller checks the fence (rule 28).
func (rt *Runtime[K, R]) Ask(sc *host.Scope, request func(token uint64)) (R, error) {
	return rt.Submit(request).Wait(sc, 0)
}

// Submit is Ask without the wait, so that one task can have several requests in progress, in order.
func (rt *Runtime[K, R]) Submit(request func(token uint64)) *host.Future[R] {
	response := &host.Future[R]{}
	response.Init(rt.sup.Host)
	if err := rt.Do(func() { request(rt.Expect(response.Complete)) }); err != nil {
		var none R
		response.Complete(none, err)
	}
	return response
}

// Expect returns a token whose Reply goes to done. done runs once, under the mutex, and must not block.
func (rt *Runtime[K, R]) Expect(done func(R, error)) (token uint64) {
	rt.token++
	rt.waiting[rt.token] = done
	return rt.token
}

// Reply completes the request with that token, if there is one.
func (rt *Runtime[K, R]) Reply(token uint64, response R) {
	if done := rt.waiting[token]; done != nil {
		delete(rt.waiting, token)
		done(response, nil)
	}
}

// Append queues a record for the log, and returns its number. key and id come back in State.Persisted.
func (rt *Runtime[K, R]) Append(key K, id uint64, record []byte) (number int64) {
	rt.appended++
	rt.appends = append(rt.appends, &recordDraft[K, R]{rt: rt, key: key, id: id, record: record, number: rt.appended})
	rt.unpark()
	return rt.appended
}

// SetTimer schedules State.TimerFired. A timer cannot be canceled.
func (rt *Runtime[K, R]) SetTimer(at host.Time, key K) {
	i, _ := slices.BinarySearchFunc(rt.timers, at, func(t timer[K], at host.Time) int { return int(t.at - at) })
	rt.timers = slices.Insert(rt.timers, i, timer[K]{at, key})
	if i == 0 {
		rt.unpark()
	}
}

// AfterDurable calls done under the mutex once every record appended so far is durable, which may be at once, or with
// ErrNotCoordinator if the runtime stops first. done must not block.
func (rt *Runtime[K, R]) AfterDurable(done func(error)) { rt.AfterRecord(rt.appended, done) }

// AfterRecord is AfterDurable for the records up to a number that Append has returned. No record has the number 0.
func (rt *Runtime[K, R]) AfterRecord(number int64, done func(error)) {
	if number <= rt.durable {
		done(nil)
		return
	}
	i := sort.Search(len(rt.barriers), func(i int) bool { return rt.barriers[i].count > number })
	rt.barriers = slices.Insert(rt.barriers, i, barrier{number, done})
}

// Settle waits until every record appended so far is durable. It fails if the runtime stops, as when the WAL dies.
func (rt *Runtime[K, R]) Settle(sc *host.Scope) error {
	var settled host.Future[struct{}]
	settled.Init(rt.sup.Host)
	if err := rt.Do(func() { rt.AfterDurable(func(err error) { settled.Complete(struct{}{}, err) }) }); err != nil {
		return err
	}
	_, err := settled.Wait(sc, 0)
	return err
}

func (rt *Runtime[K, R]) unpark() {
	if rt.wake != nil {
		rt.wake.Unpark()
	}
}

// run appends records and fires timers until the runtime stops.
func (rt *Runtime[K, R]) run(sc *host.Scope) {
	defer rt.finished.Open(nil)
	sc, cancel := sc.Child(0)
	defer cancel()
	if rt.Do(func() { rt.quit = cancel }) != nil {
		return
	}
	late := rt.task + ".late"
	for {
		rt.sup.InjectDelay(sc, late)
		drafts, until, stopped := rt.due()
		if stopped {
			return
		}
		for _, d := range drafts {
			window.Enter(rt.sup.Host, rt.windows.Decided)
			if err := rt.replica.Stream.Append(sc, 0, d); err != nil {
				rt.stop()
				return
			}
		}
		if len(drafts) > 0 {
			continue
		}
		if err := rt.wake.Park(sc, until); err != nil && !errors.Is(err, host.ErrTimeout) {
			return
		}
	}
}

// due fires the timers that are due, and returns the records to append and the time of the next timer.
func (rt *Runtime[K, R]) due() (drafts []*recordDraft[K, R], until host.Time, stopped bool) {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	now := rt.sup.Host.Now()
	for len(rt.timers) > 0 && rt.timers[0].at <= now && !rt.stopped {
		key := rt.timers[0].key
		rt.timers = rt.timers[1:]
		rt.state.TimerFired(key)
	}
	drafts, rt.appends = rt.appends, nil
	if len(rt.timers) > 0 {
		until = rt.timers[0].at
	}
	return drafts, until, rt.stopped
}

// stop fails every pending response with ErrNotCoordinator.
func (rt *Runtime[K, R]) stop() {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	if rt.stopped {
		return
	}
	rt.stopped = true
	if rt.wake == nil {
		return // it never started
	}
	if rt.quit != nil {
		rt.quit()
	}
	rt.state.Stopped()
	for _, b := range rt.barriers {
		b.done(ErrNotCoordinator)
	}
	var none R
	for _, token := range slices.Sorted(maps.Keys(rt.waiting)) {
		rt.waiting[token](none, ErrNotCoordinator)
	}
	rt.barriers = nil
	clear(rt.waiting)
	rt.unpark()
}

// recordDraft is one record on its way into the log. It implements stream.Draft.
type recordDraft[K, R any] struct {
	rt     *Runtime[K, R]
	key    K
	id     uint64
	record []byte
	number int64 // counts the calls of Append, from 1
}

// Size implements stream.Draft.
func (d *recordDraft[K, R]) Size() int { return len(d.record) }

// Bytes implements stream.Draft. A coordinator's record is never split.
func (*recordDraft[K, R]) Bytes() []byte { return nil }

// Place implements stream.Draft.
func (d *recordDraft[K, R]) Place(dst []byte) (stream.Meta, error) {
	copy(dst, d.record)
	d.rt.next++
	return stream.Meta{Base: d.rt.next - 1, Count: 1, MaxTimestamp: d.rt.sup.Host.Wall().UnixMilli()}, nil
}

// Durable implements stream.Draft: the responses that depend on the record leave now (rule 29).
func (d *recordDraft[K, R]) Durable(err error) {
	rt := d.rt
	if err != nil {
		rt.stop()
		return
	}
	window.Enter(rt.sup.Host, rt.windows.Durable)
	rt.mu.Lock()
	defer rt.mu.Unlock()
	rt.durable++
	if !invariant.Holds(d.number == rt.durable, invariant.AckOrder) {
		invariant.Fail(invariant.AckOrder, "%s %v: record %d is durable in place of %d", rt.task, d.key, d.number, rt.durable)
	}
	if rt.stopped { // the record is in the log, so the next coordinator's opening state must include it
		if err := rt.state.Replay(d.record); err != nil {
			invariant.Fail(invariant.StateMatchesLog, "%s %v: our own record: %v", rt.task, d.key, err)
		}
		return
	}
	rt.state.Persisted(d.key, d.id, d.record)
	for len(rt.barriers) > 0 && rt.barriers[0].count <= rt.durable {
		done := rt.barriers[0].done
		rt.barriers = rt.barriers[1:]
		done(nil)
	}
}
