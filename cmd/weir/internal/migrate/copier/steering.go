package copier

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/importwire"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/kafkaio"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/rules"
)

// steering decides what the pump copies.
type steering struct {
	im      *Importer
	options RunOptions
	pump    *pump
	filter  *settingFilter
	auditor auditor

	watches      map[[16]byte]*tombstoneWatch // by the topic's id on weir
	resumed      map[kafkaio.Partition]int64  // where each partition's latest feed began
	promoted     map[string]bool              // the topics that this run has seen promoted
	previous     *survey
	settingsRead time.Time
}

func newSteering(im *Importer, options RunOptions) *steering {
	return &steering{
		im: im, options: options, pump: newPump(im), filter: newSettingFilter(im.Weir), auditor: auditor{sampled: time.Now()},
		resumed: map[kafkaio.Partition]int64{}, promoted: map[string]bool{}, previous: &survey{},
	}
}

// steer surveys the clusters and acts on what it finds.
func (st *steering) steer(ctx context.Context) (*survey, error) {
	before := st.pump.state().setbacks // rules.Standing.Refused must be older than the survey
	s, err := st.im.survey(ctx)
	if err != nil {
		return nil, err
	}
	st.respectDeletions(ctx, s)
	st.readSettings(ctx, s)
	if st.prepare(ctx, s) {
		if s, err = st.im.settledSurvey(ctx, st.respectDeletions, st.readSettings); err != nil {
			return nil, err
		}
	}
	st.auditor.update(ctx, st.im, s)
	tombstones := st.watchTombstones(s)
	idle := st.pump.align(s, tombstones)
	for id, why := range st.pump.state().setbacks {
		switch p := s.partition(id); {
		case p == nil || !p.topic.copying() || p.topic.stored.ID != why.importID:
		case isDivergence(why.err):
			s.checkComparison(p, why.err)
		case p.known: // otherwise the survey has met the same outage
			s.problems.add(partitionName(id), why.err)
		}
	}
	st.resume(ctx, s, idle, before)
	st.storeStops(ctx, s)
	st.storeCaughtUp(ctx, s)
	st.pump.align(s, tombstones)
	return s, nil
}

// respectDeletions keeps a copier that only watches for stray writes from importing a promoted topic again when its
// owner deletes it on weir. That would revive old records, and refuse the producers of a new topic with that name.
func (st *steering) respectDeletions(_ context.Context, s *survey) {
	for _, t := range s.topics {
		switch {
		case t.imported():
			st.promoted[t.name] = t.promoted()
		case st.promoted[t.name]:
			t.stop = errors.New("it was deleted on weir after its promotion; only a new weir import run imports it again")
		}
	}
}

// readSettings reads the source's settings once per interval, however often steering runs.
func (st *steering) readSettings(ctx context.Context, s *survey) {
	if time.Since(st.settingsRead) < st.options.Interval {
		for _, t := range s.topics {
			if earlier := st.previous.topic(t.name); earlier.origin == t.origin {
				t.settings = earlier.settings
			}
		}
	} else {
		st.settingsRead = time.Now()
	}
	st.im.readSettings(ctx, s)
	st.previous = s
}

// prepare creates the topics and partitions that weir lacks, and resumes the topics that SkipExpired allows. It reports
// whether it has changed anything.
func (st *steering) prepare(ctx context.Context, s *survey) bool {
	var creations, resumptions []importwire.Change
	notices := map[string]string{}
	for _, t := range s.topics {
		switch {
		case t.stored.Phase == importwire.Stopped && st.options.SkipExpired && rules.Divergence(t.stored.Reason).Overtaken():
			resumptions = append(resumptions, importwire.Change{Name: t.name, IfVersion: t.stored.Version})
			notices[t.name] = "resumed"
		case t.stop != nil, t.settings == nil, !t.known(), len(t.partitions) <= len(t.stored.Starts):
		case t.copying():
			creations = append(creations, importwire.Change{Name: t.name, Source: t.stored.Source, Starts: starts(t)})
			notices[t.name] = fmt.Sprintf("now has %d partitions", len(t.partitions))
		case !t.imported():
			configs, _, err := st.filter.split(ctx, t.name, t.settings.Changes(nil))
			if err != nil {
				s.problems.add(t.name, err)
				continue
			}
			creations = append(creations, importwire.Change{
				Name: t.name, Source: t.origin, Starts: starts(t), Configs: configs,
				CaughtUp: s.began.UnixMilli(), Note: tombstoneNote(t.settings.TombstonesKept()),
			})
			notices[t.name] = "created on weir"
		}
	}
	failures := st.im.change(ctx, importwire.Request{Op: importwire.Create, Topics: creations})
	maps.Copy(failures, st.im.change(ctx, importwire.Request{Op: importwire.Resume, Topics: resumptions, Force: true}))
	for _, name := range sortedKeys(notices) {
		switch err := failures[name]; {
		case err == nil:
			st.options.Notice(name + ": " + notices[name])
		case kafkaio.HasCode(err, manage.Invalid), kafkaio.HasCode(err, manage.Denied),
			kafkaio.HasCode(err, manage.NeedsUpgrade):
			s.topic(name).stop = err // for this survey only
		default:
			s.problems.add(name, err)
		}
	}
	return len(failures) < len(notices)
}

// starts returns the first offset of each partition of t's copy.
func starts(t *topic) []int64 {
	offsets := make([]int64, len(t.partitions))
	for i, p := range t.partitions {
		offsets[i] = p.source.Start
	}
	copy(offsets, t.stored.Starts)
	return offsets
}

// resume gives the pump a feed for each idle partition whose source has not diverged.
func (st *steering) resume(ctx context.Context, s *survey, idle []*partition, before map[kafkaio.Partition]setback) {
	var feeds []*feed
	for p, standing := range st.im.standings(ctx, s, idle) {
		if why := before[p.Partition]; why.importID == p.topic.stored.ID {
			standing.Refused = why.refused
		}
		next, err := standing.Resume(st.options.SkipExpired)
		if !s.checkComparison(p, err) {
			continue
		}
		end := standing.Copy.End
		if next > end {
			st.options.Notice(fmt.Sprintf("%s: skipping offsets %d to %d, which the source has deleted",
				partitionName(p.Partition), end, next-1))
		}
		st.resumed[p.Partition] = end
		feeds = append(feeds, &feed{
			source: s.source.Route(p.Partition), weir: s.weir.Route(p.Partition), importID: p.topic.stored.ID,
			first: standing.First, sent: end, next: next, behind: next < p.source.Stable, advanced: time.Now(),
			chain: importwire.Chain{ID: rand.Uint64() | 1},
		})
	}
	feeds = slices.DeleteFunc(feeds, func(f *feed) bool { return !s.topic(f.source.Topic).copying() })
	st.pump.start(ctx, feeds)
}

// storeStops makes weir remember each new divergence, whose traces the source may later lose.
func (st *steering) storeStops(ctx context.Context, s *survey) {
	req := importwire.Request{Op: importwire.Stop}
	for _, t := range s.topics {
		if t.stored.Phase == importwire.Copying && isDivergence(t.stop) {
			req.Topics = append(req.Topics, importwire.Change{Name: t.name, IfVersion: t.stored.Version, Reason: t.stop.Error()})
		}
	}
	for name, err := range st.im.change(ctx, req) {
		s.problems.add(name, err)
	}
}

// change applies a request whose topics are independent of each other, and returns the errors by topic. It halves a
// request that weir refuses, so that neither one topic nor the request's size holds up the rest.
func (im *Importer) change(ctx context.Context, req importwire.Request) map[string]error {
	failures := map[string]error{}
	for pending := slices.Collect(slices.Chunk(req.Topics, kafkaio.NamesPerRequest)); len(pending) > 0; {
		req.Topics = pending[0]
		pending = pending[1:]
		_, err := im.Weir.Import(ctx, req)
		refusal, refused := errors.AsType[*manage.Error](err)
		switch half := len(req.Topics) / 2; {
		case err == nil:
		case refused && half > 0 && refusal.Code != manage.Unavailable && refusal.Code != manage.NeedsUpgrade:
			pending = append(pending, req.Topics[:half], req.Topics[half:])
		default:
			for _, change := range req.Topics {
				failures[change.Name] = err
			}
		}
	}
	return failures
}
