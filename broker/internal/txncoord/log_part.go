package txncoord

import (
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"
	"uuid"

	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/broker/internal/txncoord/txn"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/invariant"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/wal/stream"
)

const (
	// timeoutSlack bounds how often the open transactions are scanned for timeouts.
	timeoutSlack  = 100 * time.Millisecond
	warnFullEvery = 10 * time.Minute
	// maxStateBytes bounds the snapshot of one partition. Every checkpoint holds all of it.
	maxStateBytes = 64 << 20
	// largestIDMemory bounds the heap of one idle id.
	largestIDMemory = 4 * txn.MaxIDBytes
)

// logPart is one partition of the transaction log. It implements replica.Machine and coordinator.State.
//
// It keeps two copies of the state. Requests change machine at once, so that consecutive changes can share a WAL write.
// durable follows in Persisted, and only it is used for markers and snapshots. So no marker is sent for a decision that
// a failover could undo, which would let the next coordinator abort a transaction that some partitions have committed.
//
// Request tasks, the runtime's timers, the WAL's commit task and the marker sender all enter it under the runtime's
// mutex. A new coordinator sends the markers of every decided transaction again, and partitions treat those that they
// already have as duplicates.
type logPart struct {
	coordinator.Runtime[string, struct{}]
	c       *Coordinator
	topic   uuid.UUID
	replica *replica.Replica
	trimAt  int64 // see trimLimit; used by the cleaning task only
	stopped atomic.Bool

	// Guarded by the runtime's mutex.
	machine     *txn.Machine
	durable     *txn.Store
	inFlight    map[string]recordsInFlight  // by id
	completions map[string]*supervisor.Gate // by id: opens when its decided transaction completes
	deliveries  map[string]*delivery        // by id: its markers that are on their way
	timerAt     host.Time                   // of the earliest timer; 0 if there is none
	warnFullAt  host.Time
	account     coordinator.Account
}

// recordsInFlight describes the records of one id that are not durable yet.
type recordsInFlight struct {
	count int
	last  int64 // the runtime's number of the last one
}

// Restore implements replica.Machine.
func (p *logPart) Restore(snapshot []byte) (_ []byte, err error) {
	if p.durable, err = txn.Restore(snapshot); err != nil {
		return nil, err
	}
	snapshot = p.durable.Snapshot()
	live, err := txn.Restore(snapshot)
	if err != nil {
		return nil, err
	}
	p.machine = txn.NewMachine(p.c.now(), live, min(maxStateBytes, stream.MaxState))
	p.noteLosses()
	return snapshot, nil
}

// noteLosses tells the machine which of its entries may be out of date. Serve appends the resulting records.
func (p *logPart) noteLosses() {
	endIsLost := p.replica.Start > 0 && p.c.Topics.GapEnd(p.topic, p.replica.Index) == p.replica.Start
	p.c.Member.Meta.Read(func(s *metadata.State) {
		losses := txn.Losses{MissingBelow: s.RestoredProducerIDs()}
		id := uint64(p.replica.ID)
		if v, _ := s.PartitionOf(id); endIsLost || v.GivenUp > 0 || s.StateLost(id) {
			losses.MissingBelow = s.Progress().ProducerIDs
			losses.StaleBelow = losses.MissingBelow
		} else if v.RestoredAfterCrash() {
			losses.StaleBelow = losses.MissingBelow
		}
		p.machine.Losses = losses
	})
	if endIsLost {
		p.machine.InterruptAll(p.c.now())
	}
}

// trimLimit returns the offset up to which the log may be trimmed, which is the checkpoint of the previous call. The
// records after it are kept because they tell a restore which partitions the recent transactions wrote to.
func (p *logPart) trimLimit(checkpoint int64) int64 {
	limit := min(p.trimAt, checkpoint)
	p.trimAt = checkpoint
	return limit
}

// Serve implements replica.Machine. It resumes the transactions that an earlier coordinator decided.
func (p *logPart) Serve() {
	p.Begin(func() {
		p.account.WeighWith(p.machine.Weigh)
		p.account.Load(p.machine.Memory())
		for _, e := range p.durable.Entries() {
			if e.Status == txn.Ongoing {
				e = e.Earlier
			}
			p.sendMarkers(e)
		}
		p.flush()
	})
}

// sendMarkers starts the second phase if e, which is durable, is a decision.
func (p *logPart) sendMarkers(e *txn.Entry) {
	if e == nil || !e.Status.Decided() {
		return
	}
	d := &delivery{part: p, id: e.ID, marker: e.Marker(p.replica.Epoch), earlier: e.Earlier, began: p.c.h.Now()}
	p.deliveries[e.ID] = d
	if len(e.Partitions) == 0 {
		p.complete(d)
		return
	}
	p.c.markers.send(d, e.Partitions)
}

// complete ends a decided transaction and releases the requests that wait for it; the mutex is held.
func (p *logPart) complete(d *delivery) {
	id := d.id
	if p.deliveries[id] != d { // the next transaction's delivery has taken over its markers
		return
	}
	p.machine.Complete(p.c.now(), id, d.marker.Ordinal)
	delete(p.deliveries, id)
	if gate := p.completions[id]; gate != nil {
		delete(p.completions, id)
		gate.Open(nil)
	}
}

// update changes the machine, unless the partition has stopped.
func (p *logPart) update(change func()) {
	_ = p.Do(func() {
		change()
		p.flush()
	})
}

// flush appends the machine's records and sets its timer; the mutex is held. It reports whether there were records.
func (p *logPart) flush() bool {
	p.account.Set(p.machine.Memory())
	records := p.machine.TakeRecords()
	for _, r := range records {
		p.inFlight[r.ID] = recordsInFlight{count: p.inFlight[r.ID].count + 1, last: p.Append(r.ID, 0, r.Data)}
	}
	if due := p.machine.Due(); due != 0 && (p.timerAt == 0 || due.Add(timeoutSlack) < p.timerAt) {
		p.timerAt = due.Add(timeoutSlack)
		p.SetTimer(p.timerAt, "")
	}
	return len(records) > 0
}

// attempt runs a request on the machine and waits until its outcome may be reported: the id's records are durable, and
// no other coordinator has taken over (rules 28 and 29). If the request has to wait for the previous transaction, it
// also returns a gate, which opens when that has completed, or with an error when the partition has stopped. The
// outcome is then txn.ErrConcurrent, or nil for an enrollment that needs no repeat.
func (p *logPart) attempt(
	sc *host.Scope, site callsite.Site, id string, request func(*txn.Machine) error,
) (*supervisor.Gate, error) {
	fault := callsite.Begin(p.c.h, site)
	if fault.Effect == callsite.None {
		return p.ask(sc, id, request)
	}
	return callsite.Call[*supervisor.Gate]{
		Host: p.c.h, Refused: coordinator.ErrNotCoordinator, Unknown: coordinator.ErrNotAvailable, Queued: true,
		Run: func(sc *host.Scope) (*supervisor.Gate, error) { return p.ask(sc, id, request) },
	}.Inject(sc, fault)
}

// ask is attempt without fault injection.
func (p *logPart) ask(sc *host.Scope, id string, request func(*txn.Machine) error) (*supervisor.Gate, error) {
	var gate *supervisor.Gate
	var outcome error
	var needsProof bool
	response := p.Submit(func(token uint64) {
		p.machine.LimitMemory(p.account.FreeFor(id))
		outcome = request(p.machine)
		wrote := p.flush()
		isRepeated := errors.Is(outcome, txn.ErrConcurrent) || errors.Is(outcome, txn.ErrNeedProducerID)
		switch {
		case errors.Is(outcome, txn.ErrConcurrent):
			gate = p.completion(id)
		case outcome == nil && p.machine.AwaitsMarkers(id):
			probe.Hit(probe.BrokerTxnPipelined)
			gate = p.completion(id)
		case errors.Is(outcome, txn.ErrFull):
			p.warnFull(id)
		}
		if isRepeated {
			p.Reply(token, struct{}{})
			return
		}
		needsProof = !wrote // a durable record of its own proves that this broker is still the coordinator
		p.AfterRecord(p.inFlight[id].last, func(err error) {
			if err == nil {
				p.Reply(token, struct{}{})
			}
		})
	})
	//guard:refuse ConfirmOwnership
	if needsProof && !p.c.Storage.ConfirmOwnership(sc) {
		return nil, coordinator.ErrNotCoordinator
	}
	_, err := response.Wait(sc, 0)
	switch {
	case errors.Is(err, coordinator.ErrNotCoordinator):
		return nil, err
	case err != nil:
		return nil, coordinator.ErrNotAvailable
	}
	return gate, outcome
}

func (p *logPart) completion(id string) *supervisor.Gate {
	if p.completions[id] == nil {
		p.completions[id] = &supervisor.Gate{}
		p.completions[id].Init(p.c.h)
	}
	return p.completions[id]
}

func (p *logPart) warnFull(id string) {
	now := p.c.h.Now()
	if now < p.warnFullAt {
		return
	}
	p.warnFullAt = now.Add(warnFullEvery)
	if free, _ := p.account.FreeFor(id); free < largestIDMemory {
		p.c.Groups.Memory().WarnFull(p.c.h.Log(), "new transactional ids")
		return
	}
	p.c.h.Log().Warn("transaction state is full: reuse transactional ids, or wait until idle ones expire",
		"topic", txn.LogTopic, "partition", p.replica.Index)
}

// TimerFired implements coordinator.State.
func (p *logPart) TimerFired(string) {
	if now := p.c.now(); p.timerAt != 0 && p.timerAt <= now.Time { // otherwise an earlier timer replaced this one
		p.timerAt = 0
		p.machine.Tick(now)
		p.flush()
	}
}

// Persisted implements coordinator.State. Markers leave here, after the decision is durable.
func (p *logPart) Persisted(id string, _ uint64, record []byte) {
	if err := p.durable.Apply(record); err != nil {
		invariant.Fail(invariant.StateMatchesLog, "transactional id %q: our own record: %v", id, err)
	}
	flight := p.inFlight[id]
	flight.count--
	p.inFlight[id] = flight
	// With no record of the id in flight, requests are answered from the machine without a wait. A failover must leave
	// the next coordinator with the same state.
	pending := flight.count
	if !invariant.Holds(pending > 0 || pending == 0 && p.machine.Agrees(p.durable, id), invariant.StateMatchesLog) {
		invariant.Fail(invariant.StateMatchesLog, "transactional id %q: the machine differs from the log, "+
			"which has %+v, with %d records in flight", id, p.durable.Get(id), pending)
	}
	if pending == 0 {
		delete(p.inFlight, id)
	}
	p.sendMarkers(p.durable.Get(id))
	p.flush()
}

// Stopped implements coordinator.State.
func (p *logPart) Stopped() {
	p.stopped.Store(true)
	p.account.Set(0)
	for _, id := range slices.Sorted(maps.Keys(p.completions)) {
		p.completions[id].Open(coordinator.ErrNotCoordinator)
	}
}

// Replay implements coordinator.State.
func (p *logPart) Replay(record []byte) error { return p.durable.Apply(record) }

// DurableState implements coordinator.State.
func (p *logPart) DurableState() []byte { return p.durable.Snapshot() }
