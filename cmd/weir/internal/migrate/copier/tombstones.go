package copier

import (
	"context"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/importwire"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/kafkaio"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/rules"
)

// tombstoneWatch keeps a topic's rules.Tombstones current. The copy of a busy topic is never level with the source, so
// the watch notes the source's ends at one time, and takes that time once the copy has passed them.
type tombstoneWatch struct {
	current, next rules.Tombstones
	ends          []int64 // at next.CaughtUp; nil if none are noted
}

func newTombstoneWatch(t *topic) *tombstoneWatch {
	w := &tombstoneWatch{current: rules.Tombstones{CaughtUp: time.UnixMilli(t.stored.CaughtUp), Kept: rules.Forever}}
	if t.note.TombstoneMillis != nil {
		w.current.Kept = time.Duration(*t.note.TombstoneMillis) * time.Millisecond
	}
	return w
}

// observe takes a survey of the topic that began at the given time.
func (w *tombstoneWatch) observe(t *topic, began time.Time) {
	kept := t.settings.TombstonesKept()
	w.current.Kept = min(w.current.Kept, kept)
	w.next.Kept = min(w.next.Kept, kept)
	if !t.known() {
		return
	}
	w.advance(t)
	if w.ends == nil {
		w.next = rules.Tombstones{CaughtUp: began, Kept: kept}
		for _, p := range t.partitions {
			w.ends = append(w.ends, p.source.Stable) // Kafka does not compact above it
		}
		w.advance(t)
	}
}

func (w *tombstoneWatch) advance(t *topic) {
	short := func(p *partition) bool { return int(p.Index) < len(w.ends) && p.weir.End < w.ends[p.Index] }
	if w.ends != nil && !slices.ContainsFunc(t.partitions, short) {
		w.current = w.next
		w.ends = nil
	}
}

func tombstoneNote(kept time.Duration) *string {
	if kept == rules.Forever {
		return note{}.encode()
	}
	return note{TombstoneMillis: new(kept.Milliseconds())}.encode()
}

// watchTombstones returns the rules.Tombstones of each topic that may be copied. That needs its settings, now or in an
// earlier survey.
func (st *steering) watchTombstones(s *survey) map[string]rules.Tombstones {
	watches := map[[16]byte]*tombstoneWatch{}
	tombstones := map[string]rules.Tombstones{}
	for _, t := range s.topics {
		w := st.watches[t.stored.ID]
		if !t.copying() || w == nil && t.settings == nil {
			continue
		}
		if w == nil || t.stored.CaughtUp > w.current.CaughtUp.UnixMilli() { // another copier may know better
			w = newTombstoneWatch(t)
		}
		if t.settings != nil {
			w.observe(t, s.began)
		}
		watches[t.stored.ID] = w
		tombstones[t.name] = w.current
	}
	st.watches = watches
	return tombstones
}

// storeCaughtUp stores the times of compacted topics for the next copier. Each store is a metadata command, so a time
// may be stale by a tenth of delete.retention.ms, within these bounds.
func (st *steering) storeCaughtUp(ctx context.Context, s *survey) {
	const staleMin, staleMax = time.Second, time.Minute
	req := importwire.Request{Op: importwire.Record}
	for _, t := range s.topics {
		w := st.watches[t.stored.ID]
		if w == nil || !t.copying() {
			continue
		}
		text := tombstoneNote(w.current.Kept)
		stale := w.current.CaughtUp.Sub(time.UnixMilli(t.stored.CaughtUp)) > min(max(w.current.Kept/10, staleMin), staleMax)
		if *text != t.stored.Note || stale && w.current.Kept != rules.Forever {
			req.Topics = append(req.Topics, importwire.Change{
				Name: t.name, IfVersion: t.stored.Version, CaughtUp: w.current.CaughtUp.UnixMilli(), Note: text,
			})
		}
	}
	for name, err := range st.im.change(ctx, req) {
		if !kafkaio.HasCode(err, importwire.Conflict) && !kafkaio.HasCode(err, manage.NotFound) { // the survey is outdated
			s.problems.add(name, err)
		}
	}
}
