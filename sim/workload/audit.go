package workload

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/fsck"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// audits look at what is durable, from outside and at any instant: the disks as a power loss would leave them now
// and the bucket, read by fsck. Nothing of it may contradict, and every value that was acknowledged must be found
// at its offset.
type audits struct {
	Ledger
	r      *run
	limits ringLimits
}

// auditsDrawn is how many audits a run makes beside those at each crash and at the stop.
const auditsDrawn = 3

func (a *audits) init(r *run) {
	a.r, a.limits = r, ringLimits{}
	a.Ledger.init(r.fail, &r.Crowd)
}

// plan sets the instants of the audits that are drawn.
func (a *audits) plan() {
	rng := stream(a.r.plan.Seed, "audit", 0)
	for range auditsDrawn {
		a.r.w.After(host.Time(rng.Int64N(int64(a.r.settings.Duration))), func() { a.audit("while the node runs", false) })
	}
}

// synced schedules an audit if a write that became durable is a frame in space that a superblock slot has not freed
// (rule 14). The next superblock erases the evidence, so audits at random times rarely see it.
func (a *audits) synced(path string, off int64, write []byte) {
	if a.limits.exceededBy(path, off, write) {
		a.r.w.After(0, func() { a.audit("after WAL space was reused", false) })
	}
}

// ringLimits holds, by file, the position up to which each superblock slot allows frames.
type ringLimits map[string][2]uint64

// exceededBy follows the durable writes to a file and reports whether this one is a frame past either limit.
func (l ringLimits) exceededBy(path string, off int64, write []byte) bool {
	le, limits := binary.LittleEndian, l[path]
	if wholeSlot(write) {
		limits[min(off, 1)] = le.Uint64(write[superTrim:]) + le.Uint64(write[slotCapacity:])
		l[path] = limits
	}
	limit := min(limits[0], limits[1])
	return limit > 0 && len(write) >= frameHeader && bytes.HasPrefix(write, []byte(frameMagic)) &&
		le.Uint64(write[framePosition:])+uint64(le.Uint32(write[frameLength:])) > limit
}

// diskImage is what of a volume is durable.
type diskImage struct{ v *sim.Volume }

func (i diskImage) Files() []string {
	var list []string
	for _, path := range i.v.Files() {
		if i.v.HasDurable(path) {
			list = append(list, path)
		}
	}
	return list
}

func (i diskImage) Read(path string) ([]byte, error) {
	if b, ok := i.v.LendDurable(path); ok {
		return b, nil
	}
	return nil, fmt.Errorf("no durable file %s", path)
}

type bucketImage struct{ w *sim.World }

func (i bucketImage) List() ([]fsck.Object, error) {
	var list []fsck.Object
	for _, key := range bucketKeys(i.w) {
		if b, err := i.Get(key); err == nil {
			list = append(list, fsck.Object{Key: key, Size: int64(len(b))})
		}
	}
	return list, nil
}

// Get takes an object that the store has altered for one that was never stored. So it is a finding if anything needs
// it.
func (i bucketImage) Get(key string) ([]byte, error) {
	if b, ok := i.w.Object(key); ok && !sim.IsAltered(i.w, key) {
		return b, nil
	}
	return nil, fmt.Errorf("%w: %s", fsck.ErrMissing, key)
}

func (a *audits) look(o fsck.Options) *fsck.Report {
	m := a.r.m
	o.Node, o.Crashed = diskImage{m.Volume(nodeVolume)}, !o.Stopped
	o.Diskless, o.WALBuckets = a.r.diskless.inBucket(), a.r.WALBuckets()
	o.ZonalBuckets = a.r.ZonalBuckets()
	return fsck.Check(diskImage{m.Volume(metaVolume)}, diskImage{m.Volume(walVolume)}, a.r.bucket(), o)
}

// audit checks the image of this instant. stopped says that the node has ended in order.
func (a *audits) audit(when string, stopped bool) {
	if a.r.w.Err() != nil {
		return
	}
	a.begin()
	report := a.look(fsck.Options{Batch: a.batch, Cache: &a.cache, Stopped: stopped})
	if a.r.ahead { // the usurper wrote the fence word and metadata does not know it
		report.Findings = slices.DeleteFunc(report.Findings, func(f fsck.Finding) bool { return f.Kind == fsck.Fence })
	}
	if a.r.fired(fault.BitRot) > 0 { // in the last superblock slot of a ring, see spare
		report.Findings = slices.DeleteFunc(report.Findings, func(f fsck.Finding) bool {
			return f.Kind == fsck.Superblock && strings.HasSuffix(f.Where, "superblock last")
		})
	}
	a.r.diskless.checkApplied(a.r.node, report)
	a.judge(report, when)
}

// say is what fsck finds now, for the report of a failure.
func (a *audits) say() string {
	var b strings.Builder
	_ = a.look(fsck.Options{}).Print(&b) // a Builder takes everything
	return b.String()
}
