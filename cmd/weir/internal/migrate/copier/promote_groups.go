package copier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/kafkaio"
)

const leaveOut = ", or leave it out with --exclude-groups"

const usedOnWeir = "; if its applications have moved to weir, leave the topic out with --exclude; after a rehearsal, " +
	"delete the topic and its groups on weir, and import it again"

var errHasMembers = errors.New("it has members on the source; stop them" + leaveOut)

// finishGroups copies the final group offsets, and returns the groups. Those that are not ready become obstacles.
func (im *Importer) finishGroups(ctx context.Context, s *survey, obstacles problems) []group {
	groups := im.readGroups(ctx, s, true, obstacles)
	offsets := groupCopier{im: im}
	offsets.copy(ctx, s, groups, obstacles)
	// A group that commits no offsets would otherwise stay behind unnoticed, on a topic that gets no more records.
	subscriptions, err := im.Source.Subscriptions(ctx, im.Groups.has)
	if err != nil {
		obstacles.add("", fmt.Errorf("%w; if unrelated groups cause this, choose yours with --groups", err))
	}
	for _, g := range groups {
		obstacles.add(groupName(g.name), g.obstacle(s))
		if g.source.Active {
			delete(subscriptions, g.name)
		}
	}
	for name, topics := range subscriptions {
		if slices.ContainsFunc(topics, s.unpromoted) {
			obstacles.add(groupName(name), errHasMembers)
		}
	}
	return groups
}

// obstacle returns why the offsets that g has on weir may not be its final ones.
func (g group) obstacle(s *survey) error {
	if g.source.Active {
		return errHasMembers
	}
	for id, commit := range g.source.Commits {
		p := s.partition(id)
		switch copied, present := g.weir.Commits[id]; {
		case p == nil, present && copied == commit:
		case g.weir.InUse && !present:
			return fmt.Errorf("it came into use on weir before its offset %d in %s was copied; set that with weir group "+
				"reset%s", commit.Offset, partitionName(id), leaveOut)
		case g.weir.InUse && copied.Offset < commit.Offset:
			return fmt.Errorf("it has been in use on weir, where its offset in %s is %d, but has reached %d on the source; "+
				"to take the source's offsets, delete the group on weir%s",
				partitionName(id), copied.Offset, commit.Offset, leaveOut)
		case g.weir.InUse:
		case commit.Offset > p.source.End:
			return fmt.Errorf("its offset %d in %s is past the end; reset it on the source%s",
				commit.Offset, partitionName(id), leaveOut)
		default:
			return errors.New("its final offsets are missing on weir")
		}
	}
	return nil
}

// checkEarlierPromotions looks at the topics that are already promoted. weir takes no copied offsets for them, so a
// group that has gone on on Kafka is an obstacle. So is any use on weir after a forced promotion: the applications may
// never have left Kafka, as in a rehearsal.
func (im *Importer) checkEarlierPromotions(ctx context.Context, s *survey, obstacles problems, notice func(string)) {
	if !slices.ContainsFunc(s.topics, (*topic).promoted) {
		return
	}
	ahead := func(p *partition) bool { return p.weir.End > p.audit.returned.Weir }
	trimmed := func(p *partition) bool { return p.weir.Start > p.source.Start }
	for _, t := range s.topics {
		switch {
		case t.promoted() && t.stored.Forced && slices.ContainsFunc(t.partitions, trimmed):
			obstacles.add(t.name, errors.New("it was promoted by force, and weir has deleted records since"+usedOnWeir))
		case !t.promoted() || !slices.ContainsFunc(t.partitions, ahead):
		case t.stored.Forced:
			obstacles.add(t.name, errors.New("it was promoted by force, and weir has records that Kafka lacks"+usedOnWeir))
		default:
			notice(t.name + ": it was promoted earlier, and weir has had writes since then that Kafka lacks")
		}
	}
	query := kafkaio.GroupQuery{Group: im.Groups.has, Topic: func(name string) bool { return s.topic(name).promoted() }}
	for _, g := range im.pairGroups(ctx, query, obstacles) {
		obstacles.add(groupName(g.name), cmp.Or(g.leftBehind(s), g.aheadOnWeir(s)))
	}
}

// aheadOnWeir returns an error if g has read more on weir of a topic that was promoted by force. Consumers that come
// from Kafka would skip those records.
func (g group) aheadOnWeir(s *survey) error {
	for id, commit := range g.weir.Commits {
		p := s.partition(id)
		if g.weir.InUse && p != nil && p.topic.stored.Forced && commit.Offset > g.source.Commits[id].Offset {
			return fmt.Errorf("it has reached %d in %s on weir, where the topic was promoted by force, but not on Kafka%s",
				commit.Offset, partitionName(id), usedOnWeir)
		}
	}
	return nil
}

// leftBehind returns an error if g has members, or has read more of a promoted topic, on Kafka.
func (g group) leftBehind(s *survey) error {
	if g.source.Active && len(g.source.Commits) > 0 {
		return errHasMembers
	}
	for id, commit := range g.source.Commits {
		// Translation only lowers offsets, so a higher one did not come from weir.
		if own, present := g.weir.Commits[id]; s.partition(id) != nil && (!present || own.Offset < commit.Offset) {
			return fmt.Errorf("it has reached %d in %s on the source, but not on weir, where the topic was promoted "+
				"earlier; if it has moved to weir, leave the topic out with --exclude, and otherwise set its offset with "+
				"weir group reset%s", commit.Offset, partitionName(id), leaveOut)
		}
	}
	return nil
}

// restoreGroups follows the promotion of s. A slow copier may have replaced the final offsets with ones that it read
// earlier. weir refuses copies from the promotion on, so only now can that be undone for good, by an ordinary commit.
func (im *Importer) restoreGroups(ctx context.Context, s *survey, groups []group) error {
	if len(groups) == 0 {
		return nil
	}
	current, listErr := im.Weir.Groups(ctx, kafkaio.GroupQuery{Group: im.Groups.has, Topic: s.unpromoted})
	errs := inParallel(changesAtOnce, groups, func(g group) error {
		switch now := current[g.name]; {
		case now == nil:
			return listErr
		case now.Err != nil, now.InUse, maps.Equal(now.Commits, g.weir.Commits):
			return now.Err
		}
		return im.Weir.Commit(ctx, s.weir, g.name, g.source.Commits)
	})
	if err := cmp.Or(errs...); err != nil {
		return fmt.Errorf("the topics are promoted, but the last check of their groups failed: %w; compare the offsets "+
			"of weir group describe with Kafka's before you start the consumers", err)
	}
	return nil
}
