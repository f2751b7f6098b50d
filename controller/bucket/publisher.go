package bucket

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/observe/failing"
	"github.com/weirmq/weir/internal/window"
	"github.com/weirmq/weir/objectstore/confirm"
)

const (
	publishPause  = 50 * time.Millisecond // the shortest time between two rounds of a Publisher
	takeoverCheck = 5 * time.Second       // how often it looks for a clone or a restore
	idleCheck     = 15 * time.Second      // the same while the metadata does not change
)

// Controller is the controller of this node.
type Controller interface {
	metadata.Service
	Leads() (bool, uint64)
}

// Publisher writes the marker and the snapshots while its controller leads. It writes nothing for an idle cluster.
//
// The snapshots are what a restore starts from. The Publisher records a snapshot in metadata only after the store has
// it, and that record is what allows the collector to delete the objects destroyed before it. So a restore never finds
// that an object which its snapshot refers to was deleted (rule 50, which has one exception for a full store).
//
// It also checks regularly whether a copy of the cluster or a restore has taken over the store. The task that calls Run
// owns all its fields.
type Publisher struct {
	Guard      *Guard
	Controller Controller
	View       View
	Period     time.Duration // of the collector
	Private    bool          // the store is inside the data directory, so a clone has its own

	saved        SnapshotID // the last snapshot that this publisher stored
	oldest       SnapshotID // the first that it has not deleted
	savedAt      host.Time
	size         int64     // its bytes
	covered      uint64    // up to this log index, nothing but its RecordBackup has changed the metadata
	altered      uint64    // the index of the last snapshot that the store has altered
	failures     int       // of snapshots, in a row
	marker       []byte    // as last written, without the time
	markerAt     host.Time // each marker write adds a Period; writes pause while it is over markerBurst periods ahead
	deferred     bool      // an update of the marker waits for its MarkerPace
	checkedAt    host.Time // when it last looked for a takeover and a ping; 0 before the first time
	checkedIndex uint64    // the log index at that time
	scanAt       host.Time // when due may next scan for objects that await deletion
	warnAt       host.Time
}

// Run publishes until sc or the controller ends. It returns ErrStale if another copy of the cluster takes over.
func (p *Publisher) Run(sc *host.Scope) error {
	h := p.Guard.Host
	for index := uint64(0); ; {
		wait, earliest := takeoverCheck, h.Now().Add(publishPause)
		if leads, _ := p.Controller.Leads(); leads {
			err := p.round(sc)
			if errors.Is(err, ErrStale) {
				return err
			}
			failing.Backup.UntilSuccess().Report(h.Log(), err)
			if err != nil {
				earliest = h.Now().Add(max(p.Period, publishPause))
				p.warn(sc, err)
			}
			if index > p.covered { // a snapshot will come due
				wait = min(p.Period, time.Second)
			}
			if p.deferred {
				wait = min(wait, max(p.Guard.Pace.wait(h), publishPause))
			}
			if !p.Private { // Bucket.Running relies on this period
				wait = min(wait, max(p.nextCheck().Sub(h.Now()), publishPause))
			}
		} else { // the work has passed to the leader
			failing.Backup.Report(h.Log(), nil)
			failing.BackupPrune.Report(h.Log(), nil)
		}
		next, err := p.Controller.Wait(sc, index, h.Now().Add(wait))
		if err != nil && !errors.Is(err, host.ErrTimeout) {
			return err
		}
		index = max(index, next)
		if pause := earliest.Sub(h.Now()); pause > 0 {
			if err := h.Sleep(sc, pause); err != nil {
				return err
			}
		}
	}
}

func (p *Publisher) warn(sc *host.Scope, err error) {
	h := p.Guard.Host
	if leads, _ := p.Controller.Leads(); leads && sc.Err() == nil && h.Now() >= p.warnAt {
		p.warnAt = h.Now().Add(time.Minute)
		h.Log().Warn("could not back up the metadata to the object store; retrying", "error", err)
	}
}

// round does whatever is due. A write that fails does not end it, so that a full store still releases deletions.
func (p *Publisher) round(sc *host.Scope) error {
	g := p.Guard
	p.deferred = false
	if err := p.closeGate(sc); err != nil {
		return err
	}
	if now := g.Host.Now(); !p.Private && now >= p.nextCheck() {
		p.checkedAt = now
		p.checkedIndex = p.index()
		if err := g.checkSuperseded(sc, p.View); err != nil {
			return err
		}
		answer := func(sc *host.Scope) error { return g.answerPing(sc, g.key(pingName)) }
		_ = g.within(sc, p.timeout(), answer) // a failure must not hold up the backup
	}
	err := g.within(sc, p.timeout(), func(sc *host.Scope) error { return g.ClaimEpochs(sc, p.View) })
	if errors.Is(err, ErrStale) {
		return err
	}
	if p.due() {
		if err := p.snapshot(sc); err != nil {
			return err
		}
	}
	return cmp.Or(err, g.within(sc, p.timeout(), p.updateMarker))
}

// nextCheck returns when to look for a takeover and a ping. The first write after a pause changes the metadata, so an
// idle cluster that was superseded takes writes for no longer than a busy one.
func (p *Publisher) nextCheck() host.Time {
	if p.checkedAt == 0 {
		return 0
	}
	idle := p.covered > 0 && p.index() == p.checkedIndex
	if idle {
		return p.checkedAt.Add(idleCheck)
	}
	return p.checkedAt.Add(takeoverCheck)
}

func (p *Publisher) index() (index uint64) {
	p.View.Read(func(s *metadata.State) { index, _ = s.Index() })
	return index
}

// timeout grows with each failure, so that a slow store is not mistaken for a full one for ever.
func (p *Publisher) timeout() time.Duration { return putTimeout * time.Duration(1+min(p.failures, 3)) }

// closeGate makes deletions wait for snapshots. It records a snapshot at index 1, which covers no deletion:
// metadata.State.Deletable holds nothing back only while the recorded index is 0.
func (p *Publisher) closeGate(sc *host.Scope) error {
	var open bool
	p.View.Read(func(s *metadata.State) { open = s.Progress().Backup == 0 })
	if !open {
		return nil
	}
	_, err := p.record(sc, &metadatapb.RecordBackup{Index: 1})
	return err
}

func (p *Publisher) due() bool {
	now := p.Guard.Host.Now()
	due := func(c change) bool { return snapshotDue(c, now.Sub(p.savedAt), p.size, p.Period) }
	c := changedObjects
	p.View.Read(func(s *metadata.State) {
		switch index, _ := s.Index(); {
		case index <= p.covered:
			c = changedNothing
		case max(s.Shape(), s.Entities().Version()) > p.saved.Index:
			c = changedShape
		case due(deletionsWait) && now >= p.scanAt: // the scan visits every object under the controller's lock
			p.scanAt = now.Add(p.Period / 2)
			if list := s.Destroyed(); len(list) > 0 && list[len(list)-1].Index > p.saved.Index {
				c = deletionsWait
			}
		}
	})
	return due(c)
}

// snapshot stores the current state and records the outcome, which releases deletions.
func (p *Publisher) snapshot(sc *host.Scope) error {
	var s *metadata.State
	p.View.Read(func(live *metadata.State) { s = live.Clone() })
	id := snapshotID(s)
	if id.Index <= p.altered {
		// The deletion of the altered snapshot could still land, so its key is not used again. This changes only the index.
		_, err := p.record(sc, &metadatapb.RecordBackup{Index: s.Progress().Backup})
		return err
	}
	size, putErr := p.Guard.putSnapshot(sc, s, p.timeout())
	if errors.Is(putErr, confirm.ErrAltered) {
		p.altered = id.Index
		return putErr // it does not count as a failure, after which the store would be taken for full
	}
	// This request also tells a store that rejects writes from one that is unreachable.
	err := p.Guard.within(sc, p.timeout(), func(sc *host.Scope) error { return p.Guard.checkSuperseded(sc, p.View) })
	recorded := id.Index
	// The store counts as full if it says so, or from the second failure in a row: a single one may be a short outage.
	full := errors.Is(putErr, host.ErrNoSpace) || p.failures > 0
	// A failure is recorded too if a full store holds back deletions, so that deleting expired data can make room.
	if err == nil && (putErr == nil || full && holdsBackDeletions(s)) {
		window.Enter(p.Guard.Host, window.SnapshotStored)
		recorded, err = p.record(sc, &metadatapb.RecordBackup{Index: id.Index, Failed: putErr != nil})
	}
	if err = cmp.Or(err, putErr); err != nil {
		p.failures++
		return err
	}
	p.saved, p.savedAt, p.size, p.covered, p.failures = id, p.Guard.Host.Now(), size, id.Index, 0
	if recorded == id.Index+1 {
		p.covered = recorded
	}
	p.oldest = p.Guard.prune(sc, s, p.oldest)
	return nil
}

func holdsBackDeletions(s *metadata.State) bool { return len(s.Deletable()) < len(s.Destroyed()) }

func (p *Publisher) record(sc *host.Scope, c *metadatapb.RecordBackup) (uint64, error) {
	r, err := p.Controller.Propose(sc, metadata.NewCommand(c))
	if err == nil && r.GetRefusal() != metadatapb.Refusal_REFUSAL_NONE {
		err = fmt.Errorf("record the snapshot: %s", r.GetDetail())
	}
	return r.GetIndex(), err
}

func (p *Publisher) updateMarker(sc *host.Scope) error {
	m := p.Guard.newMarker(p.View)
	m.Snapshot = p.saved
	raw, now := encode(m), p.Guard.Host.Now()
	if bytes.Equal(raw, p.marker) || p.markerAt > now.Add(markerBurst*p.Period) {
		return nil
	}
	// Waiting in PutMarker would hold up snapshots, and then write a marker that is already old.
	if p.Guard.Pace.wait(p.Guard.Host) > 0 {
		p.deferred = true
		return nil
	}
	if err := p.Guard.PutMarker(sc, m); err != nil {
		return err
	}
	p.marker, p.markerAt = raw, max(p.markerAt, now).Add(p.Period)
	return nil
}
