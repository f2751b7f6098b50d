package queueing

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/transfer"
)

const (
	// searchTimeout bounds the reads of one request, so that its write still fits a forwarded call. The next attempt
	// continues where it stopped.
	searchTimeout = 2 * time.Second
	// fillTimeout is how long a request that has a message goes on to find more, while that lease is running.
	fillTimeout = 50 * time.Millisecond
	// moveWait is how long a receive that finds nothing waits for dead letters, so that its client finds them next.
	moveWait = time.Second
	// regroupAfter ends a long poll that names partitions which are not served here.
	regroupAfter = time.Second
	// unconfirmedRetryMs spaces the searches of a long poll while queue.Scan.Unconfirmed holds a message back.
	unconfirmedRetryMs = 20
)

// leader serves the queues of the partitions that this broker leads.
type leader struct {
	*Service
	creatingDelayTopic atomic.Bool
	creating           host.Semaphore // held to create a dead-letter topic

	mu       host.Mutex // guards the fields below
	units    map[unitKey]*unit
	dedups   map[*replica.Partition]*dedupTable
	usages   map[*replica.Partition]*usage
	sweeping bool
	due      []*replica.Partition // for runChores; the last is served first
	workers  int
}

type unitKey struct {
	partition *replica.Partition
	group     string
}

func comparePartitions(a, b *replica.Partition) int {
	return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Epoch, b.Epoch))
}

func (l *leader) init(s *Service) {
	l.Service, l.units, l.dedups = s, map[unitKey]*unit{}, map[*replica.Partition]*dedupTable{}
	l.usages = map[*replica.Partition]*usage{}
	l.mu.Init(s.h)
	l.creating.Init(s.h, 1)
}

// unit returns the unit of a group, and starts to load it if there is none. A use by a client keeps it in memory.
// A load registers the holders.
func (l *leader) unit(p *replica.Partition, group string, used bool, holders ...queue.Holder) *unit {
	l.mu.Lock()
	defer l.mu.Unlock()
	key := unitKey{p, group}
	u := l.units[key]
	if u == nil || !u.touch(used) {
		u = newUnit(l, key, used, holders)
		l.units[key] = u
		l.startSweeping()
	}
	return u
}

func (l *leader) allUnits() []*unit {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.SortedFunc(maps.Values(l.units), func(a, b *unit) int {
		return cmp.Or(comparePartitions(a.partition, b.partition), strings.Compare(a.group, b.group))
	})
}

// leaderCall is a request whose first partition this broker leads.
type leaderCall struct {
	*leader
	*request
	t      *replica.Topic
	first  *replica.Partition
	match  Matcher
	memory *transfer.Hold // of the messages that it delivers, until they are encoded; or nil
}

func (l *leader) serve(sc *host.Scope, body []byte) ([]byte, error) {
	r, err := decodeRequest(body)
	if err != nil {
		return nil, replica.Explain(ErrInvalid, err.Error())
	}
	c := &leaderCall{leader: l, request: r, t: l.deps.Topics.ByID(r.topic)}
	if c.t == nil || !c.t.Has(r.partitions[0]) { // the caller may know of it first
		return nil, replica.ErrNotLeader
	}
	if c.first, err = l.deps.Topics.Await(sc, c.t, r.partitions[0], l.h.Now().Add(searchTimeout)); err != nil {
		return nil, err
	}
	if c.match, err = l.matcher(r.filter); err != nil {
		return nil, err
	}
	defer func() { c.memory.Release() }()
	out := response{extended: r.extended}
	switch r.op {
	case opReceive, opPeek:
		s := c.newSearch(queue.Take, c.max)
		out.deliveries, out.limit, err = c.receive(sc, s)
		out.withheld = s.withheld
	case opSync:
		err = c.sync(sc, &out)
	case opAdmit:
		out.admitted, err = c.admit(sc)
	case opReset:
		err = c.unitOf(c.first).reset(sc, r.end)
	case opCallBack:
		l.h.Go(l.deps.Supervisor.Root, "broker.queue.await", c.callBack)
	case opAwait:
		out.ready, err = c.awaitMessage(sc)
	case opSettle:
		out.verdicts, err = c.unitOf(c.first).settle(sc, c.policy(), r.acks)
	case opStats, opCountVisible:
		out.stats, err = c.stats(sc)
	case opPurge:
		err = c.unitOf(c.first).modify(sc, func(d *queue.Dispatcher, now int64) { d.Purge(r.end, now) })
	case opSendFIFO:
		out.sent, err = l.dedupTable(c.t, c.first).send(sc, r.records)
	case opUse:
		out.consumers, err = c.use(sc)
	case opPurgeUnleased:
		err = c.unitOf(c.first).modify(sc, func(d *queue.Dispatcher, now int64) { d.PurgeUnleased(r.end, now) })
	case opMoveDeadLetters:
		err = l.moveDeadLetters(sc, c.t, c.first)
	default:
		err = invalid("unknown queue operation %d", r.op)
	}
	if err != nil {
		return nil, err
	}
	return out.encode(), nil
}

// unitOf returns a unit for a client's request. The first client of a FIFO queue's unit also starts the read of the
// deduplication ids. After a failover they are in the object store, and the next send, however much later it comes,
// would otherwise wait for that read.
func (c *leaderCall) unitOf(p *replica.Partition) *unit {
	u := c.unit(p, c.group, true)
	if queueOf(c.t).FIFO && !u.hasHadClient.Swap(true) {
		c.dedupTable(c.t, p)
	}
	return u
}

// served returns the request's partitions that are open here.
func (c *leaderCall) served() []*replica.Partition {
	list := append(make([]*replica.Partition, 0, len(c.partitions)), c.first)
	for _, n := range c.partitions[1:] {
		if p, _, err := c.deps.Topics.Lookup(c.t, n); err == nil {
			list = append(list, p)
		}
	}
	return list
}

// unitsOf returns the units of the partitions that have records, so that an empty queue needs no state. They all load
// at once. It fails if a partition has left, because the caller has to find its leader.
func (c *leaderCall) unitsOf(partitions []*replica.Partition) (units []*unit, _ error) {
	for _, p := range partitions {
		start, end, err := p.Bounds()
		if err != nil {
			return nil, err
		}
		if start < end {
			units = append(units, c.unitOf(p))
		}
	}
	return units, nil
}

// search is one request's way through its units.
type search struct {
	*policy
	mode          queue.Mode
	max, maxBytes int // that are left
	sizeMax       int // see request
	leaseMs       int64
	until         host.Time
	counts        bool    // it fills available, and not found
	admit         []int64 // see queue.Scan
	// For queue.Hold:
	holder   *queue.Holding
	sequence uint64
	claimed  bool // it serves consumers, and not only gets

	memory     *transfer.Hold // the leaderCall's, or nil
	foundBytes int
	found      []Delivery
	withheld   int // see response
	available  int64
	admitted   []bool
	limit      queue.Limit // that has kept it from finding any
	moves      int         // that it has begun
	wakeAt     int64       // see queue.Scan
}

func (c *leaderCall) newSearch(mode queue.Mode, limit int) *search {
	s := &search{
		policy: c.policy(), mode: mode, max: limit, maxBytes: c.maxBytes, leaseMs: c.leaseMs,
		until: c.h.Now().Add(searchTimeout), sizeMax: c.sizeMax,
	}
	if mode != queue.Look { // a long poll only looks, and must hold nothing while it waits
		c.memory = c.deps.Forwarder.NewHold(string(s.names))
		s.memory = c.memory
	}
	return s
}

// run scans units until it has enough. It returns those that had messages, or, if none had, the first error.
func (s *search) run(sc *host.Scope, units []*unit) (sources []*unit, err error) {
	for _, u := range units {
		before := len(s.found)
		err = cmp.Or(err, u.scan(sc, s))
		if len(s.found) > before {
			sources = append(sources, u)
		}
		if s.withheld > 0 { // or the small messages of other partitions could starve it
			return nil, nil
		}
		if len(s.found) > 0 && (s.max == 0 || s.maxBytes <= 0 || u.h.Now() >= s.until) {
			break
		}
	}
	if len(sources) > 0 {
		return sources, nil
	}
	return nil, err
}

func (c *leaderCall) receive(sc *host.Scope, s *search) ([]Delivery, queue.Limit, error) {
	units, err := c.unitsOf(c.served())
	if err != nil {
		return nil, queue.NoLimit, err
	}
	if c.op == opPeek {
		s.mode = queue.Look
	}
	sources, err := s.run(sc, units)
	isEmpty := err == nil && len(sources) == 0 && s.withheld == 0
	if isEmpty && s.MaxCount > 0 && awaitMoves(sc, units, c.h.Now().Add(moveWait)) {
		sources, err = s.run(sc, units) // their keys are free now
	}
	switch {
	case err != nil:
		return nil, queue.NoLimit, err
	case s.mode == queue.Take && len(sources) > 0:
		return s.found, s.limit, c.confirm(sc, s, sources)
	case !c.deps.Storage.CanServeReads():
		return nil, queue.NoLimit, replica.ErrNotLeader
	}
	return s.found, s.limit, nil
}

// confirm waits until the leases of a search are durable. The write also proves that no other leader has loaded them.
func (c *leaderCall) confirm(sc *host.Scope, s *search, sources []*unit) (err error) {
	writes := make([]uint64, len(sources))
	for i, u := range sources {
		writes[i] = u.commit()
	}
	for i, u := range sources {
		err = cmp.Or(err, u.awaitStored(sc, writes[i]))
	}
	for _, u := range sources {
		if err != nil {
			u.giveBack(s.found)
		}
		u.scheduleDeadLetters(s.policy, 0)
		u.scheduleNewHead(s.policy)
	}
	if err != nil { // nothing was delivered, whatever became of the leases
		return replica.Explain(forward.ErrUnavailable, err.Error())
	}
	c.Counters.Received.Add(int64(len(s.found)))
	return nil
}

// awaitMoves reports whether any unit had records that were moving.
func awaitMoves(sc *host.Scope, units []*unit, until host.Time) (waited bool) {
	for _, u := range units {
		waited = u.awaitMoves(sc, until) || waited
	}
	return waited
}

// awaitMessage reports whether a receive would find a message, as soon as it would.
func (c *leaderCall) awaitMessage(sc *host.Scope) (bool, error) {
	wait := min(time.Duration(c.waitMs)*time.Millisecond, awaitMax)
	partitions := c.served()
	if len(partitions) < len(c.partitions) {
		wait = min(wait, regroupAfter)
	}
	w := newWatch(c.h, partitions)
	ready, err := c.watch(sc, w, partitions, c.h.Now().Add(wait))
	w.close()
	if errors.Is(err, replica.ErrTimeout) || errors.Is(err, replica.ErrNotLeader) && c.stillLeads() {
		return false, nil // the caller groups the partitions again, and the search goes on
	}
	return ready, err
}

func (c *leaderCall) stillLeads() bool {
	_, _, err := c.first.Bounds()
	return err == nil
}

func (c *leaderCall) watch(sc *host.Scope, w *watch, partitions []*replica.Partition, until host.Time) (bool, error) {
	for {
		units, err := c.unitsOf(partitions)
		if err != nil {
			return false, err
		}
		w.add(units)
		s := c.newSearch(queue.Look, 1)
		if _, err := s.run(sc, units); err != nil || len(s.found) > 0 {
			return err == nil, err
		}
		now, next := c.h.Now(), until
		if now >= until {
			return false, nil
		}
		if s.wakeAt != 0 {
			next = min(next, now.Add(c.timeTo(s.wakeAt)))
		}
		_ = w.parker.Park(sc, next) // the scope's deadline looks like any other
		if err := sc.Err(); err != nil {
			return false, err
		}
	}
}

// timeTo returns how long to wait for a queue.Scan.WakeAt.
func (l *leader) timeTo(wakeAt int64) time.Duration {
	ms := min(wakeAt-l.wall(), awaitMax.Milliseconds())
	if ms <= 0 { // the lease ends once a write has
		ms = unconfirmedRetryMs
	}
	return time.Duration(ms) * time.Millisecond
}

// callBack is a long poll whose request has returned. Unless it times out, its caller has to look again.
func (c *leaderCall) callBack(sc *host.Scope) {
	until := c.h.Now().Add(awaitMax)
	if ready, _ := c.awaitMessage(sc); ready || c.h.Now() < until { // the receive reports an error
		c.wakeups.send(c.hold.holder)
	}
}

// watch wakes a long poll when a log grows, or a unit changes.
type watch struct {
	parker  host.Parker
	stops   []func()
	watched map[*unit]bool
}

func newWatch(h host.Host, partitions []*replica.Partition) *watch {
	w := &watch{parker: h.Parker(), watched: map[*unit]bool{}}
	for _, p := range partitions {
		w.stops = append(w.stops, p.Watch(w.parker))
	}
	return w
}

func (w *watch) add(units []*unit) {
	for _, u := range units {
		if !w.watched[u] {
			w.watched[u], w.stops = true, append(w.stops, u.watch(w.parker))
		}
	}
}

func (w *watch) close() {
	for _, stop := range w.stops {
		stop()
	}
	w.parker.Release()
}
