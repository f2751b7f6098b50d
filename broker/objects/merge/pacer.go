package merge

import (
	"slices"
	"time"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

const (
	// reclaimPolls is how many merge intervals a Pacer waits for the merger, and then for the collector. If either keeps
	// failing, health says so, and compaction goes on slowly.
	reclaimPolls = 60
	// A step may shrink to this fraction of its usual size while the store refuses it.
	stepShrinkMax = 64
	// A partition counts as small if this many fit into a step.
	smallPerStep = 8
)

// Pacer bounds the space that one broker's compactions add to the object store. The records that a step has replaced
// stay there until the collector deletes them. So the broker waits for that once its steps have written a quarter of
// Config.JobBytes, and an eighth of what they have freed. Small partitions may write one more step meanwhile.
//
// A Pacer never blocks, so that its task can do other work during a wait. One task uses a Pacer.
type Pacer struct {
	h    host.Host
	meta metadata.Service
	cfg  Config

	stepBytes int64
	written   int64 // by the steps since the last wait
	replaced  int64 // by those steps
	freed     int64 // by earlier steps, beyond what they wrote
	wait      *reclaimWait
}

// reclaimWait is a wait for the deletion of what some steps have replaced.
type reclaimWait struct {
	written, replaced int64 // by those steps
	// The merger must first prune the manifests, and copy the rest of the objects that the steps have emptied in part.
	merged   bool
	index    uint64    // of the metadata when it had done so
	deadline host.Time // of the wait for the merger, and then of that for the collector
}

// NewPacer returns a Pacer for a broker that has compacted nothing yet.
func NewPacer(cfg Config, h host.Host, meta metadata.Service) *Pacer {
	p := &Pacer{h: h, meta: meta, cfg: cfg.withDefaults()}
	p.Idle()
	return p
}

func (p *Pacer) usualStepBytes() int64 { return max(int64(p.cfg.JobBytes/16), 1) }

// StepBytes returns how much the next step should write.
func (p *Pacer) StepBytes() int64 { return p.stepBytes }

// SegmentBytes returns the unit in which a partition of the given size is rewritten. It grows with the partition, so
// that scattered changes leave few references in the metadata and few partly dead objects.
func (p *Pacer) SegmentBytes(partitionBytes uint64) int64 {
	return min(max(int64(partitionBytes/64), p.cfg.ObjectBytes/16, 1), p.stepBytes)
}

// Committed counts a step that metadata has applied.
func (p *Pacer) Committed(written, replaced int64) {
	p.written += written
	p.replaced += replaced
}

// Idle notes that no partition is due. Uploads may fill what earlier steps have freed, so it no longer counts.
func (p *Pacer) Idle() {
	p.stepBytes = p.usualStepBytes()
	p.freed = 0
	if p.wait != nil {
		p.written += p.wait.written
		p.wait = nil
	}
	p.replaced = p.written
}

// PollInterval returns how often Waiting is worth calling.
func (p *Pacer) PollInterval() time.Duration { return min(p.cfg.Interval, time.Second) }

// Waiting reports whether the next step must wait for the deletion of the objects that earlier steps have replaced.
//
// A step can make the merger copy several times as many bytes of other partitions. If the steps could spend all that
// they have freed, those copies would take extra space that grows with the partition.
func (p *Pacer) Waiting() bool {
	if p.wait == nil && p.written >= int64(p.cfg.JobBytes/4)+p.freed/metadata.CompactedDeadShare {
		p.beginWait()
	}
	if p.wait != nil && p.reclaimed() {
		p.freed = max(p.freed+p.wait.replaced-p.wait.written, 0)
		p.wait = nil
	}
	return p.wait != nil
}

// Exempts reports whether a partition of the given size may be compacted although the Pacer is Waiting.
func (p *Pacer) Exempts(partitionBytes uint64) bool {
	return partitionBytes <= uint64(p.stepBytes/smallPerStep) && p.written < p.stepBytes
}

// Refused reacts to a step for which the store had no room, and reports whether another attempt may succeed. It begins
// a wait for the space that earlier steps have freed or, if there is none, makes the steps smaller.
func (p *Pacer) Refused() bool {
	switch {
	case p.wait != nil:
	case p.written > 0:
		p.beginWait()
	case p.stepBytes <= max(p.usualStepBytes()/stepShrinkMax, 1):
		return false
	default:
		p.stepBytes /= 2
	}
	return true
}

func (p *Pacer) beginWait() {
	probe.Hit(probe.CompactionPaced)
	p.wait = &reclaimWait{written: p.written, replaced: p.replaced, deadline: p.patience()}
	p.written = 0
	p.replaced = 0
}

func (p *Pacer) patience() host.Time { return p.h.Now().Add(reclaimPolls * p.PollInterval()) }

// reclaimed advances the wait, and reports whether it is over.
func (p *Pacer) reclaimed() (over bool) {
	w, now, patience := p.wait, p.h.Now(), p.patience()
	p.meta.Read(func(s *metadata.State) {
		if !w.merged && (now >= w.deadline || !slices.ContainsFunc(s.Roots(), cutByCompaction)) {
			w.merged = true
			w.index, _ = s.Index()
			w.deadline = patience
		}
		pending := func(d metadata.Destroyed) bool { return d.Replaced && d.Index <= w.index }
		over = w.merged && (now >= w.deadline || !slices.ContainsFunc(s.Destroyed(), pending))
	})
	return over
}
