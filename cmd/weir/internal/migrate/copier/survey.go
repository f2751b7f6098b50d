package copier

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/importwire"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/kafkaio"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/rules"
)

// survey is a snapshot of the selected topics in both clusters.
type survey struct {
	began        time.Time
	source, weir kafkaio.Layout
	topics       []*topic // by name
	retired      []*topic // selected and promoted, but left out of topics because the source no longer shows them
	native       []string // the selected topics that were created on weir
	problems     problems
}

// topic is a selected topic.
type topic struct {
	name       string
	origin     importwire.Source // as it is now
	stored     importwire.Topic  // zero if the topic was never imported
	note       note
	settings   rules.Settings // the source's; nil unless they were read
	stop       error          // why the topic cannot be copied
	partitions []*partition   // those of either cluster
}

// partition is a partition of a selected topic.
type partition struct {
	kafkaio.Partition
	topic        *topic
	source, weir rules.Bounds // zero where the cluster lacks the partition
	known        bool         // no request about it has failed
	audit        audit        // zero unless its topic is promoted and was audited
}

func (t *topic) imported() bool { return t.stored.Phase != "" }
func (t *topic) promoted() bool { return t.stored.Phase == importwire.Promoted }
func (t *topic) copying() bool  { return t.stored.Phase == importwire.Copying && t.stop == nil }

// following reports whether the copy still takes its settings, log starts and group offsets from the source.
func (t *topic) following() bool { return t.imported() && !t.promoted() && t.stop == nil }

func (t *topic) known() bool {
	return !slices.ContainsFunc(t.partitions, func(p *partition) bool { return !p.known })
}

// imported reports whether weir has the partition as a copy.
func (p *partition) imported() bool { return int(p.Index) < len(p.topic.stored.Starts) }

// lag returns how many stable offsets of the source are left to copy.
func (p *partition) lag() int64 {
	if !p.known || p.topic.promoted() {
		return 0
	}
	return max(0, p.source.Stable-max(p.weir.End, p.source.Start))
}

// promotedEnd returns the offset at which weir's own records begin. It is 0 in a partition that was added later.
func (p *partition) promotedEnd() int64 {
	if ends := p.topic.stored.Ends; int(p.Index) < len(ends) {
		return ends[p.Index]
	}
	return 0
}

// anchor returns the last stored anchor of a promoted partition.
func (p *partition) anchor() rules.Anchor {
	if anchors := p.topic.note.Anchors; int(p.Index) < len(anchors) {
		return rules.Anchor{Weir: anchors[p.Index][0], Kafka: anchors[p.Index][1]}
	}
	return rules.Anchor{Weir: p.promotedEnd(), Kafka: p.promotedEnd()}
}

// topic returns a selected topic, or one without partitions that was never imported.
func (s *survey) topic(name string) *topic {
	byName := func(t *topic, name string) int { return cmp.Compare(t.name, name) }
	i, found := slices.BinarySearchFunc(s.topics, name, byName)
	if !found {
		return &topic{name: name}
	}
	return s.topics[i]
}

// unpromoted reports whether a topic is selected, and not promoted yet.
func (s *survey) unpromoted(name string) bool {
	t := s.topic(name)
	return len(t.partitions) > 0 && !t.promoted()
}

// partition returns a partition of a selected topic, or nil.
func (s *survey) partition(p kafkaio.Partition) *partition {
	if all := s.topic(p.Topic).partitions; p.Index >= 0 && int(p.Index) < len(all) {
		return all[p.Index]
	}
	return nil
}

// partitions returns the partitions that satisfy keep.
func (s *survey) partitions(keep func(*partition) bool) []*partition {
	var kept []*partition
	for _, t := range s.topics {
		for _, p := range t.partitions {
			if keep(p) {
				kept = append(kept, p)
			}
		}
	}
	return kept
}

// check records err as a problem of p, and reports whether it is nil.
func (s *survey) check(p *partition, err error) bool {
	if err != nil {
		p.known = false
		s.problems.add(partitionName(p.Partition), err)
	}
	return err == nil
}

func routes(layout kafkaio.Layout, partitions []*partition) []kafkaio.Route {
	all := make([]kafkaio.Route, len(partitions))
	for i, p := range partitions {
		all[i] = layout.Route(p.Partition)
	}
	return all
}

// survey looks at both clusters. A failure that concerns only some partitions is one of the survey's problems.
func (im *Importer) survey(ctx context.Context) (*survey, error) {
	s := &survey{began: time.Now(), problems: problems{}}
	var err error
	if s.source, err = im.Source.Layout(ctx); err != nil {
		return nil, err
	}
	// The layout comes before the imports, or a topic that another copier creates now would look like an ordinary one.
	if s.weir, err = im.Weir.Layout(ctx); err != nil {
		return nil, err
	}
	if s.source.ClusterID == s.weir.ClusterID {
		return nil, errors.New("--source and --broker lead to the same cluster")
	}
	imports, err := im.Weir.Import(ctx, importwire.Request{Op: importwire.Describe})
	if err != nil {
		return nil, err
	}
	s.choose(im.Topics, imports)
	s.native = nativeTopics(s.weir, im.Topics, imports)
	im.readBounds(ctx, s)
	return s, nil
}

// choose fills in s.topics. Topics whose names begin with two underscores belong to the source's own services, and are
// chosen only by name.
func (s *survey) choose(selection Selection, imports []importwire.Topic) {
	candidates := map[string]importwire.Topic{}
	for name, t := range s.source.Topics {
		if !t.Internal && !strings.HasPrefix(name, "__") {
			candidates[name] = importwire.Topic{}
		}
	}
	for _, name := range selection.Names {
		candidates[name] = importwire.Topic{}
	}
	for _, stored := range imports {
		_, listed := candidates[stored.Name]
		_, onSource := s.source.Topics[stored.Name]
		switch fromSource := stored.Source.ClusterID == s.source.ClusterID; {
		case listed, fromSource && (onSource || stored.Phase != importwire.Promoted):
			candidates[stored.Name] = stored
		case fromSource && selection.has(stored.Name):
			s.retired = append(s.retired, s.newTopic(stored.Name, stored))
		}
	}
	for _, name := range sortedKeys(candidates) {
		if selection.has(name) {
			s.topics = append(s.topics, s.newTopic(name, candidates[name]))
		}
	}
}

func nativeTopics(weir kafkaio.Layout, selection Selection, imports []importwire.Topic) []string {
	topics := maps.Clone(weir.Topics)
	for _, stored := range imports {
		delete(topics, stored.Name)
	}
	maps.DeleteFunc(topics, func(name string, t kafkaio.Topic) bool {
		return t.Internal || strings.HasPrefix(name, "__") || !selection.has(name)
	})
	return sortedKeys(topics)
}

func (s *survey) newTopic(name string, stored importwire.Topic) *topic {
	t := &topic{name: name, stored: stored, origin: importwire.Source{ClusterID: s.source.ClusterID}}
	source, onSource := s.source.Topics[name]
	if source.ID != [16]byte{} {
		t.origin.TopicID = base64.RawURLEncoding.EncodeToString(source.ID[:]) // as Kafka's tools print it
	}
	s.problems.add(name, source.Err)
	count := len(source.Routes)
	switch _, onWeir := s.weir.Topics[name]; {
	case t.imported():
		count = max(count, len(stored.Starts), len(s.weir.Topics[name].Routes))
		t.stop = t.checkImported(onSource)
	case !onSource:
		t.stop = errors.New("the source has no such topic, or hides it from this user")
	case source.Internal:
		t.stop = errors.New("it is one of Kafka's internal topics; group offsets are copied without it")
	case onWeir:
		t.stop = errors.New("a topic of this name already exists on weir; delete it there, or leave it out with --exclude")
	}
	for i := range count {
		id := kafkaio.Partition{Topic: name, Index: int32(i)}
		t.partitions = append(t.partitions, &partition{Partition: id, topic: t, known: true})
	}
	return t
}

func (t *topic) checkImported(onSource bool) error {
	var err error
	if t.note, err = decodeNote(t.stored.Note); err != nil {
		return err
	}
	if t.stored.Phase == importwire.Stopped {
		return rules.Divergence(t.stored.Reason)
	}
	var found *importwire.Source
	if onSource {
		found = &t.origin
	}
	err = rules.SameSource(t.stored.Source, t.origin.ClusterID, found)
	if err != nil && t.promoted() { // the advice for a copy would destroy the only one
		return errors.New("the source does not have the topic from which this one was imported, or hides it from this user")
	}
	return err
}

// readBounds reads the source before weir, as rules.Standing requires.
func (im *Importer) readBounds(ctx context.Context, s *survey) {
	onSource := s.partitions(func(p *partition) bool {
		return int(p.Index) < len(s.source.Topics[p.Topic].Routes) || p.imported() && p.topic.stop == nil
	})
	bounds := im.Source.Bounds(ctx, routes(s.source, onSource))
	for _, p := range onSource {
		if s.check(p, bounds[p.Partition].Err) {
			p.source = bounds[p.Partition].Value
		}
	}
	onWeir := s.partitions(func(p *partition) bool {
		return p.imported() || p.topic.promoted() && int(p.Index) < len(s.weir.Topics[p.Topic].Routes)
	})
	bounds = im.Weir.Bounds(ctx, routes(s.weir, onWeir))
	for _, p := range onWeir {
		if s.check(p, bounds[p.Partition].Err) {
			p.weir = bounds[p.Partition].Value
		}
	}
}

// readSettings fills in the settings of the topics that lack them and are not stopped.
func (im *Importer) readSettings(ctx context.Context, s *survey) {
	var names []string
	for _, t := range s.topics {
		if t.settings == nil && t.stop == nil {
			names = append(names, t.name)
		}
	}
	for name, result := range im.Source.Settings(ctx, names) {
		s.problems.add(name, result.Err)
		if result.Err == nil {
			s.topic(name).settings = result.Value
		}
	}
}

// standings returns the standing of each of the partitions for which both clusters respond. Where the source lacks
// the topic ids or leader epochs on which a standing relies, it compares records, which may stop the topic in s.
func (im *Importer) standings(ctx context.Context, s *survey, partitions []*partition) map[*partition]rules.Standing {
	positions := im.Weir.Positions(ctx, routes(s.weir, partitions))
	var queries []kafkaio.EpochQuery
	for id, position := range positions {
		if position.Err == nil && position.Value.SourceEpoch >= 0 {
			queries = append(queries, kafkaio.EpochQuery{Route: s.source.Route(id), Of: position.Value.SourceEpoch})
		}
	}
	ends := im.Source.EpochEnds(ctx, queries)
	var unproven []*partition
	for _, p := range partitions {
		end, asked := ends[p.Partition]
		lacksEpoch := p.weir.Start < p.weir.End && (!asked || end.Value.End < 0)
		if s.check(p, cmp.Or(positions[p.Partition].Err, end.Err)) && (p.topic.lacksSourceID() || lacksEpoch) {
			unproven = append(unproven, p)
		}
	}
	im.sampleCopies(ctx, s, unproven)
	standings := map[*partition]rules.Standing{}
	for _, p := range partitions {
		if p.known {
			standings[p] = rules.Standing{
				Partition: p.Index, Source: p.source, LeaderEpoch: s.source.Route(p.Partition).Epoch,
				First: p.topic.stored.Starts[p.Index], Copy: positions[p.Partition].Value, EpochEnd: ends[p.Partition].Value,
			}
		}
	}
	return standings
}

// checkComparison takes the result of comparing p's two logs, and reports whether it is nil. A divergence stops the
// whole topic, because a retry cannot cure it. Any other error is only recorded as a problem of p.
func (s *survey) checkComparison(p *partition, err error) bool {
	if isDivergence(err) {
		p.topic.stop = cmp.Or(p.topic.stop, err)
		return false
	}
	return s.check(p, err)
}

func isDivergence(err error) bool {
	_, is := errors.AsType[rules.Divergence](err)
	return is
}

const (
	// settleTime is how long a command that looks only once waits for elections and moves to end.
	settleTime = 5 * time.Second
	// retryPause is the first pause after a failure.
	retryPause = 100 * time.Millisecond
)

// settledSurvey is survey, followed by the steps. It tries again for a while if there are problems.
func (im *Importer) settledSurvey(ctx context.Context, steps ...func(context.Context, *survey)) (*survey, error) {
	deadline := time.Now().Add(settleTime)
	for pause := retryPause; ; pause *= 2 {
		s, err := im.survey(ctx)
		if err != nil {
			return nil, err
		}
		if len(s.topics) == 0 {
			return nil, errNoTopics(s)
		}
		for _, step := range steps {
			step(ctx, s)
		}
		if len(s.problems) == 0 || time.Now().After(deadline) || !kafkaio.Sleep(ctx, pause) {
			return s, ctx.Err()
		}
	}
}

// comparedSurvey is a settledSurvey that has looked for a divergence in every phase.
func (im *Importer) comparedSurvey(ctx context.Context) (*survey, error) {
	return im.settledSurvey(ctx, im.readSettings, im.findDivergence, im.auditPromoted)
}

func errNoTopics(s *survey) error {
	return fmt.Errorf("no topic is selected, of the %d that the source shows to this user", len(s.source.Topics))
}

// findDivergence stops, in s only, the topics that a copier would stop on resuming.
func (im *Importer) findDivergence(ctx context.Context, s *survey) {
	copies := s.partitions(func(p *partition) bool { return p.topic.following() && p.imported() && p.known })
	for p, standing := range im.standings(ctx, s, copies) {
		_, err := standing.Resume(false)
		s.checkComparison(p, err)
	}
}
