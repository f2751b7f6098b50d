package workload

import (
	"slices"
	"strings"

	"github.com/weirmq/weir/check"
	"github.com/weirmq/weir/fsck"
	"github.com/weirmq/weir/metadata"
)

// damageExtent is what the faults that destroyed the only copy of something have hit. Audits go on after them, and
// excuse these offsets and no others.
type damageExtent struct {
	// wal says that a WAL was hit. Its recovery may give up all that was not uploaded by then, and pendingFrom has the
	// first such offset of each partition once an audit has looked.
	wal         bool
	pendingFrom map[check.Partition]int64
	// inWAL has, in a cluster, the partitions with a range in a WAL that was hit. A standalone server has all in one.
	inWAL []check.Partition
	// metadata says that a volume with the metadata or the node's identity was hit. It excuses the offsets for which
	// fsck then knows no object.
	metadata bool
	// objects are the keys of the objects that were deleted or altered.
	objects []string
}

// settle takes the first audit after a WAL was hit. An upload that commits later may have read its records before.
func (d *damageExtent) settle(report *fsck.Report) {
	if !d.wal || d.pendingFrom != nil {
		return
	}
	d.pendingFrom = map[check.Partition]int64{}
	for i := range report.Streams {
		s := &report.Streams[i]
		d.pendingFrom[check.Partition{Topic: s.Topic, Index: s.Partition}] = s.Committed
	}
}

// NoteDamagedWAL limits the excuse of a cluster's damaged WAL to the partitions that have a range in it.
func NoteDamagedWAL(c *Crowd, s *metadata.State, id metadata.UUID) {
	for _, r := range slices.Concat(s.OpenOn(id), s.Owed(id)) {
		p, _ := s.PartitionOf(r.Stream)
		topic, _ := s.Topic(p.Topic)
		c.extent.inWAL = append(c.extent.inWAL, check.Partition{Topic: topic.Name, Index: p.Partition})
	}
}

// hasWALOf reports whether a WAL that was hit had a range of a partition.
func (d *damageExtent) hasWALOf(p check.Partition) bool {
	return d.wal && (d.inWAL == nil || slices.Contains(d.inWAL, p))
}

// inDamagedWAL reports whether a WAL's damage explains that an offset has found, which may be 0, in place of its record.
// A cluster's WAL is only damaged in ways that leave evidence, so no offset may be used again there.
func (d *damageExtent) inDamagedWAL(p check.Partition, offset int64, found check.Value) bool {
	return d.hasWALOf(p) && offset >= d.pendingFrom[p] && (found == 0 || d.inWAL == nil)
}

// hides reports whether damage explains that fsck finds no record at an offset.
func (d *damageExtent) hides(report *fsck.Report, p check.Partition, offset int64) bool {
	if log := report.Stream(p.Topic, p.Index); d.metadata && (log == nil || offset >= log.Committed) {
		return true
	}
	return (d.metadata || d.objects != nil) && explains(report, p, check.Span{From: offset, To: offset + 1})
}

// walFindings are what fsck may say of a WAL that was hit, besides naming its offsets.
var walFindings = []fsck.Kind{fsck.Superblock, fsck.Fence, fsck.Frame, fsck.Evidence, fsck.Unreadable, fsck.Reused}

// unaccounted returns the first finding that is neither about something that was hit, nor about its offsets.
func (d *damageExtent) unaccounted(report *fsck.Report) *fsck.Finding {
	if d.metadata { // fsck derives everything else from it
		return nil
	}
	isHit := func(f fsck.Finding) bool {
		names := func(key string) bool { return strings.Contains(f.Where, key) }
		return slices.ContainsFunc(d.objects, names) || d.wal && slices.Contains(walFindings, f.Kind)
	}
	hit := &fsck.Report{}
	for _, f := range report.Findings {
		if isHit(f) {
			hit.Findings = append(hit.Findings, f)
		}
	}
	for i, f := range report.Findings {
		if !isHit(f) && (f.Span == nil || !d.reaches(hit, f.Span)) {
			return &report.Findings[i]
		}
	}
	return nil
}

// reaches reports whether some of the offsets were in a WAL that was hit, or are named by the findings about a hit.
func (d *damageExtent) reaches(hit *fsck.Report, s *fsck.Span) bool {
	p := check.Partition{Topic: s.Topic, Index: s.Partition}
	if s.To < 0 {
		return d.hasWALOf(p)
	}
	return d.inDamagedWAL(p, s.To, 0) || explains(hit, p, check.Span{From: s.From, To: s.To})
}

// explains tells whether something that fsck found may keep a part of a log from being read.
func explains(look *fsck.Report, p check.Partition, part check.Span) bool {
	log := look.Stream(p.Topic, p.Index)
	about := func(s fsck.Span) bool { // a span of no offsets is of the state there, without which nothing goes on
		return s.Topic == p.Topic && s.Partition == p.Index && s.From <= part.To && (s.To < 0 || part.From <= s.To)
	}
	if log != nil && slices.ContainsFunc(log.Holes, about) {
		return true
	}
	atEnd := log != nil && part.From >= log.End
	return slices.ContainsFunc(look.Findings, func(f fsck.Finding) bool {
		spans := slices.Clone(f.Spans)
		if f.Span != nil {
			spans = append(spans, *f.Span)
		}
		return slices.ContainsFunc(spans, func(s fsck.Span) bool {
			if (f.Kind == fsck.BadObject || f.Kind == fsck.Missing) && s.From == s.To && atEnd {
				s.To = -1 // a checkpoint, of which the state at the end is made
			}
			return about(s)
		})
	})
}

// ReadAgainAfterDamage reads what is left a second time, after restart has killed and started every node. read is the
// first reading's function. A record that it has returned may be gone only where a fault has hit.
func ReadAgainAfterDamage(c *Crowd, restart, read func() error) error {
	first := c.history.Logs
	c.history.Logs = nil
	if err := restart(); err != nil {
		return err
	}
	if err := read(); err != nil {
		return err
	}
	for i, before := range first {
		after := &c.history.Logs[i]
		for offset, value := range before.Values {
			at := int64(offset)
			isOffline := func(s check.Span) bool { return s.From <= at && at < s.To }
			var found check.Value
			if at < after.End() {
				found = after.Values[at]
			}
			kept := value == 0 || found == value
			if !kept && !slices.ContainsFunc(after.Offline, isOffline) &&
				!c.extent.inDamagedWAL(before.Partition, at, found) {
				return blame(oracleReadBack, "%s had %s at offset %d before kill -9, and no fault has hit that offset",
					before.Partition, value, at)
			}
		}
	}
	return nil
}
