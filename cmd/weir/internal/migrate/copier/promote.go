package copier

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/importwire"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/kafkaio"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/rules"
)

const notImported = "it has not been imported; run weir import run, or leave it out with --exclude"

// PromoteOptions are the options of Promote.
type PromoteOptions struct {
	QuietPeriod time.Duration // for which the source's ends must stand still
	Hold        bool          // suspend weir's retention and compaction for weir import back
	Notice      func(string)
}

// Promotion is the result of Promote. With any obstacle, no topic was promoted.
type Promotion struct {
	Promoted  []string `json:"promoted"` // now or earlier
	Obstacles []string `json:"obstacles"`
}

// Promote makes all selected topics writable at once, if nothing is left to copy.
func (im *Importer) Promote(ctx context.Context, options PromoteOptions) (Promotion, error) {
	first, err := im.settledSurvey(ctx)
	if err != nil {
		return Promotion{}, err
	}
	kafkaio.Sleep(ctx, options.QuietPeriod)
	s, err := im.comparedSurvey(ctx)
	if err != nil {
		return Promotion{}, err
	}
	obstacles := findObstacles(first, s)
	var groups []group
	if len(obstacles) == 0 {
		final := newChores(im, options.Notice)
		final.followSettings(ctx, s, obstacles)
		final.followStarts(ctx, s, obstacles)
		groups = im.finishGroups(ctx, s, obstacles)
		im.checkEarlierPromotions(ctx, s, obstacles, options.Notice)
		expiring := im.findExpiries(ctx, s, obstacles)
		for _, name := range sortedKeys(expiring) {
			options.Notice(name + ": " + overdueNote)
			obstacles.add(name, expiring.unread(name))
		}
	}
	if len(obstacles) == 0 { // that took time, in which a producer may have written
		checked := s
		if s, err = im.settledSurvey(ctx); err != nil {
			return Promotion{}, err
		}
		obstacles = findObstacles(checked, s)
	}
	if len(obstacles) == 0 {
		err = im.commitPromotion(ctx, s, options.Hold)
		if err == nil {
			err = im.restoreGroups(ctx, s, groups)
		}
		if !kafkaio.HasCode(err, importwire.Conflict) {
			return promotionOf(s), err
		}
		obstacles.add("", err)
	}
	return Promotion{Promoted: []string{}, Obstacles: obstacles.lines()}, im.unseal(ctx)
}

func promotionOf(s *survey) Promotion {
	result := Promotion{Obstacles: []string{}}
	for _, t := range s.topics {
		result.Promoted = append(result.Promoted, t.name)
	}
	return result
}

// findObstacles compares two surveys. It names only the first obstacle of each topic.
func findObstacles(earlier, s *survey) problems {
	if len(earlier.problems) > 0 {
		return earlier.problems
	}
	for _, t := range s.topics {
		switch {
		case t.promoted():
			s.problems.add(t.name, t.mismatch())
		case t.stop != nil:
			s.problems.add(t.name, fmt.Errorf("it is stopped: %w", t.stop))
		case !t.imported():
			s.problems.add(t.name, errors.New(notImported))
		case t.known():
			s.problems.add(t.name, partitionObstacle(earlier, t))
		}
	}
	return s.problems
}

func partitionObstacle(earlier *survey, t *topic) error {
	for _, p := range t.partitions {
		before := earlier.partition(p.Partition)
		if before == nil || !p.imported() {
			return fmt.Errorf("partition %d is new on the source; let weir import run catch up", p.Index)
		}
		cutover := rules.Cutover{EarlierEnd: before.source.End, Source: p.source, CopyEnd: p.weir.End}
		if obstacle := cutover.Obstacle(); obstacle != "" {
			return fmt.Errorf("partition %d: %s", p.Index, obstacle)
		}
		// The source's start is the later reading, because a running copier follows it.
		if before.weir.Start > p.source.Start {
			return fmt.Errorf("partition %d: the copy starts at %d and the source at %d; delete those records on the "+
				"source too, or delete the topic on weir and import it again", p.Index, before.weir.Start, p.source.Start)
		}
	}
	return nil
}

func (im *Importer) commitPromotion(ctx context.Context, s *survey, hold bool) error {
	req := importwire.Request{Op: importwire.Promote}
	var holds []importwire.Change
	for _, t := range s.topics {
		change := importwire.Change{Name: t.name}
		if t.promoted() {
			if hold && len(t.stored.Holds) == 0 {
				holds = append(holds, importwire.Change{Name: t.name, Holds: t.stored.Ends})
			}
			continue
		}
		for _, p := range t.partitions {
			change.Ends = append(change.Ends, p.source.End)
		}
		if hold {
			change.Holds = change.Ends
		}
		req.Topics = append(req.Topics, change)
	}
	if err := im.changeAll(ctx, importwire.Request{Op: importwire.Record, Topics: holds}); err != nil {
		return err
	}
	return im.promoteAtOnce(ctx, req)
}

func (im *Importer) promoteAtOnce(ctx context.Context, req importwire.Request) error {
	if len(req.Topics) == 0 {
		return nil
	}
	if _, err := im.Weir.Import(ctx, req); err != nil {
		return fmt.Errorf("%w; it is safe to run the command again", err)
	}
	return nil
}

// unseal lets the copier go on with topics that a failed or interrupted promotion has sealed.
func (im *Importer) unseal(ctx context.Context) error {
	imports, err := im.Weir.Import(ctx, importwire.Request{Op: importwire.Describe})
	if err != nil {
		return err
	}
	req := importwire.Request{Op: importwire.Resume}
	for _, t := range imports {
		if t.Phase == importwire.Sealed && im.Topics.has(t.Name) {
			req.Topics = append(req.Topics, importwire.Change{Name: t.Name, IfVersion: t.Version})
		}
	}
	return im.changeAll(ctx, req)
}

// changeAll is change with one error for all topics.
func (im *Importer) changeAll(ctx context.Context, req importwire.Request) error {
	failures := problems{}
	for name, err := range im.change(ctx, req) {
		failures.add(name, err)
	}
	return failures.err()
}

// selectedImports returns the selected topics as weir has them, without asking the source.
func (im *Importer) selectedImports(ctx context.Context) ([]importwire.Topic, error) {
	imports, err := im.Weir.Import(ctx, importwire.Request{Op: importwire.Describe})
	if err != nil {
		return nil, err
	}
	for _, name := range im.Topics.Names {
		if !slices.ContainsFunc(imports, func(t importwire.Topic) bool { return t.Name == name }) {
			return nil, fmt.Errorf("weir has no imported topic %q", name)
		}
	}
	imports = slices.DeleteFunc(imports, func(t importwire.Topic) bool { return !im.Topics.has(t.Name) })
	if len(imports) == 0 {
		return nil, errors.New("no imported topic is selected")
	}
	return imports, nil
}

// ForcePromotion makes the selected topics writable with the records that weir has. It does not use the source.
func (im *Importer) ForcePromotion(ctx context.Context) (Promotion, error) {
	imports, err := im.selectedImports(ctx)
	if err != nil {
		return Promotion{}, err
	}
	result := Promotion{Obstacles: []string{}}
	req := importwire.Request{Op: importwire.Promote, Force: true}
	for _, t := range imports {
		result.Promoted = append(result.Promoted, t.Name)
		if t.Phase != importwire.Promoted {
			req.Topics = append(req.Topics, importwire.Change{Name: t.Name})
		}
	}
	return result, im.promoteAtOnce(ctx, req)
}

// Release lets retention and compaction run on the selected topics that are held, and returns their names. It does not
// use the source.
func (im *Importer) Release(ctx context.Context) ([]string, error) {
	imports, err := im.selectedImports(ctx)
	if err != nil {
		return nil, err
	}
	names := []string{}
	req := importwire.Request{Op: importwire.Record}
	for _, t := range imports {
		if len(t.Holds) > 0 {
			names = append(names, t.Name)
			req.Topics = append(req.Topics, importwire.Change{Name: t.Name, Release: true})
		}
	}
	return names, im.changeAll(ctx, req)
}
