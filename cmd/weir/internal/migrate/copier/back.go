package copier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/importwire"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/kafkaio"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/rules"
)

// anchorTime is how often Back stores its anchors. After a kill, it reads the records since then from both clusters.
const anchorTime = 30 * time.Second

// exitTime bounds each step after an interrupt: the last comparison, and storing the anchors of Back.
const exitTime = 5 * time.Second

const createdOnWeir = "it was created on weir, and only imported topics go back; copy it with MirrorMaker if Kafka " +
	"needs it, and leave it out with --exclude"

// BackOptions are the options of Back.
type BackOptions struct {
	Pace
	Translate bool // go on past a gap, with other offsets
	Forced    bool // also take the topics that were promoted by force
	Report    func(BackStatus)
}

// BackStatus describes the copy to Kafka.
type BackStatus struct {
	Topics   []BackTopic   `json:"topics"`
	Groups   []GroupStatus `json:"groups"` // those in use on weir
	Problems []string      `json:"problems"`
}

// BackTopic describes a topic's copy to Kafka.
type BackTopic struct {
	Topic      string `json:"topic"`
	Lag        int64  `json:"lag"` // in weir's offsets
	Translated bool   `json:"translated"`
	Reason     string `json:"reason"` // why it is stopped
}

// backCopier is the state of Back, which copies from weir to the source.
type backCopier struct {
	im      *Importer
	kafka   kafkaio.Writer
	options BackOptions
	goal    *goal

	cursors    map[kafkaio.Partition]*cursor
	stops      map[string]error // by topic; the next run finds them again
	translated map[groupPartition]rules.Anchor
	anchored   time.Time
}

// Back copies the records of promoted topics, and the offsets of the groups in use on weir, to the source. It returns
// the last status.
func (im *Importer) Back(ctx context.Context, options BackOptions) (BackStatus, error) {
	if _, err := im.selectedImports(ctx); err != nil {
		return BackStatus{}, err
	}
	r := &backCopier{
		im: im, kafka: kafkaio.Writer{Reader: im.Source}, options: options, goal: newGoal(),
		cursors: map[kafkaio.Partition]*cursor{}, stops: map[string]error{}, anchored: time.Now(),
	}
	defer r.storeLastAnchors(ctx)
	var status BackStatus
	for first := true; ctx.Err() == nil; first = false {
		deadline := time.Now().Add(options.Interval)
		next, err := r.round(ctx)
		switch {
		case ctx.Err() != nil:
			continue
		case err != nil && first:
			return status, err
		case err != nil:
			status.Problems = []string{err.Error()}
		default:
			status = next
		}
		options.Report(status)
		if options.Once && r.goal.left == 0 && len(status.Problems) == 0 {
			return status, nil
		}
		if err := r.goal.stuck(options.Pace); err != nil {
			return status, err
		}
		kafkaio.Sleep(ctx, time.Until(deadline))
	}
	if options.Once {
		return status, errInterrupted
	}
	if len(status.Topics) == 0 || len(status.Problems) > 0 || len(r.stops) > 0 { // a cut round may have found a stop
		return status, r.compareOnExit(ctx)
	}
	return status, nil
}

// compareOnExit adds the topics that cannot go back to what Importer.compareOnExit finds.
func (r *backCopier) compareOnExit(ctx context.Context) error {
	s, err := r.im.compareOnExit(ctx)
	if err != nil {
		return err
	}
	for _, t := range s.topics {
		if t.promoted() {
			s.problems.add(t.name, r.obstacle(s, t))
		}
	}
	for _, t := range s.retired {
		s.problems.add(t.name, t.stop)
	}
	for _, name := range s.native {
		s.problems.add(name, errors.New(createdOnWeir))
	}
	return s.problems.err()
}

// round surveys the clusters, copies records for an interval, and then copies group offsets.
func (r *backCopier) round(ctx context.Context) (BackStatus, error) {
	s, err := r.im.survey(ctx)
	if err == nil && len(s.partitions(writtenBeforeBack)) > 0 { // another run may have begun during the survey
		s, err = r.im.survey(ctx)
	}
	if err != nil {
		return BackStatus{}, err
	}
	s.topics = slices.DeleteFunc(s.topics, func(t *topic) bool { return !t.imported() })
	// These have records that cannot go back, which must not pass for a success.
	s.topics = append(s.topics, s.retired...)
	slices.SortFunc(s.topics, func(a, b *topic) int { return cmp.Compare(a.name, b.name) })
	if len(s.topics) == 0 {
		return BackStatus{}, errors.New("no selected topic was imported from this source")
	}
	r.im.readSettings(ctx, s)
	r.im.findDivergence(ctx, s)
	r.begin(ctx, s)
	// The offsets are read before the records are copied, so that the copy can reach those of a running group.
	query := kafkaio.GroupQuery{Group: r.im.Groups.has, Topic: func(name string) bool { return s.topic(name).imported() }}
	unread := problems{}
	groups := r.im.pairGroups(ctx, query, unread)
	maps.Copy(s.problems, unread)
	r.copyRecords(ctx, s, r.resume(ctx, s, kafkaio.Result[[]group]{Value: groups, Err: unread.err()}))
	status := r.describe(s)
	status.Groups = r.copyGroups(ctx, s, groups)
	if r.options.Once && r.goal.left == 0 || time.Since(r.anchored) > anchorTime {
		r.storeAnchors(ctx, s)
	}
	status.Problems = s.problems.lines()
	return status, nil
}

// begin gives each promoted topic a producer and a hold, which must be stored before anything is written to Kafka.
func (r *backCopier) begin(ctx context.Context, s *survey) {
	var producer *rules.Producer
	req := importwire.Request{Op: importwire.Record}
	for _, t := range s.topics {
		if !t.promoted() || t.stop != nil {
			continue
		}
		t.stop = r.obstacle(s, t)
		if t.stop != nil || t.note.Producer != nil && len(t.stored.Holds) > 0 {
			continue
		}
		if t.note.Producer == nil && producer == nil {
			allocated, err := r.kafka.NewProducer(ctx)
			if err != nil {
				s.problems.add(t.name, err)
				continue
			}
			producer = &allocated
		}
		t.note.Producer = cmp.Or(t.note.Producer, producer)
		req.Topics = append(req.Topics, r.anchorChange(t))
	}
	failures := r.im.change(ctx, req)
	for _, change := range req.Topics {
		t := s.topic(change.Name)
		t.stored.Version++
		t.stored.Holds = change.Holds
		if err := failures[t.name]; err != nil { // another run may have stored its producer first
			t.note.Producer = nil
			s.problems.add(t.name, err)
		}
	}
}

// obstacle returns why a promoted topic cannot go back.
func (r *backCopier) obstacle(s *survey, t *topic) error {
	if count := len(s.weir.Topics[t.name].Routes); count > len(s.source.Topics[t.name].Routes) {
		return fmt.Errorf("it has %d partitions on weir; add the missing ones on Kafka", count)
	}
	if t.stored.Reason != "" {
		return errors.New("it had diverged from Kafka when it was promoted; copy it with MirrorMaker")
	}
	for _, p := range t.partitions { // once a producer is stored, a survey cannot tell these writes from its own
		if writtenBeforeBack(p) {
			return rules.Foreign(p.Index, p.promotedEnd())
		}
	}
	if t.stored.Forced && t.note.Producer == nil && !r.options.Forced { // test records would reach the live cluster
		return errors.New("it was promoted with --force, as in a rehearsal; pass --forced if Kafka should get its records")
	}
	return r.stops[t.name]
}

// writtenBeforeBack reports whether Kafka has records past the promotion, although no run had stored a producer.
func writtenBeforeBack(p *partition) bool {
	return p.topic.note.Producer == nil && p.known && p.stray() > 0
}

// anchorChange stores t's latest anchors, and moves its holds up to them.
func (r *backCopier) anchorChange(t *topic) importwire.Change {
	change := importwire.Change{Name: t.name, IfVersion: t.stored.Version}
	stored := note{Producer: t.note.Producer}
	for _, p := range t.partitions {
		at := r.position(p)
		stored.Anchors = append(stored.Anchors, [2]int64{at.Weir, at.Kafka})
		change.Holds = append(change.Holds, at.Weir)
	}
	change.Note = stored.encode()
	return change
}

// position returns the latest anchor of a promoted partition that this or another run has reached.
func (r *backCopier) position(p *partition) rules.Anchor {
	if c := r.cursors[p.Partition]; c != nil && c.importID == p.topic.stored.ID && c.at.Weir > p.anchor().Weir {
		return c.at
	}
	return p.anchor()
}

func (r *backCopier) storeAnchors(ctx context.Context, s *survey) {
	r.anchored = time.Now()
	req := importwire.Request{Op: importwire.Record}
	for _, t := range s.topics {
		moved := slices.ContainsFunc(t.partitions, func(p *partition) bool { return r.position(p) != p.anchor() })
		if t.note.Producer != nil && len(t.stored.Holds) > 0 && moved {
			req.Topics = append(req.Topics, r.anchorChange(t))
		}
	}
	for name, err := range r.im.change(ctx, req) {
		if !kafkaio.HasCode(err, importwire.Conflict) { // another run has stored its anchors, which are as good
			s.problems.add(name, err)
		}
	}
}

// storeLastAnchors spares the next run a replay. If it fails, the next run resumes as after a kill.
func (r *backCopier) storeLastAnchors(ctx context.Context) {
	if ctx.Err() == nil || len(r.cursors) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), exitTime)
	defer cancel()
	if s, err := r.im.survey(ctx); err == nil {
		r.storeAnchors(ctx, s)
	}
}

// describe also updates the goal.
func (r *backCopier) describe(s *survey) BackStatus {
	var status BackStatus
	var left int64
	for _, t := range s.topics {
		row := BackTopic{Topic: t.name}
		if t.stop != nil {
			row.Reason = t.stop.Error()
		}
		for _, p := range t.partitions {
			if !t.promoted() {
				break
			}
			at := r.position(p)
			row.Lag += max(0, p.weir.Stable-at.Weir)
			row.Translated = row.Translated || at.Translated()
			if t.stop == nil && p.known {
				left += r.goal.distance(p.Partition, at.Weir, p.weir.End) // so that it waits for an open transaction
			}
			if r.options.Once && t.stop == nil && p.known && at.Weir == p.weir.Stable && at.Weir < r.goal.offsets[p.Partition] {
				s.problems.add(partitionName(p.Partition), errors.New("waiting for a transaction that is open on weir"))
			}
		}
		status.Topics = append(status.Topics, row)
	}
	for _, name := range s.native {
		status.Topics = append(status.Topics, BackTopic{Topic: name, Reason: createdOnWeir})
	}
	r.goal.update(left)
	return status
}
