package copier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirmq/weir/broker/importwire"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/kafkaio"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/rules"
)

// GroupState says how far a group's offsets have been copied.
type GroupState string

// The states of a group.
const (
	GroupCopied GroupState = "copied"
	GroupBehind GroupState = "behind"
	GroupMoved  GroupState = "moved" // it is in use on the receiving cluster, and its offsets there are left alone
)

// GroupStatus describes a group that has offsets in the selected topics.
type GroupStatus struct {
	Group  string     `json:"group"`
	State  GroupState `json:"state"`
	Active bool       `json:"active"` // it has members on the sending cluster
}

// group is a group as both clusters have it. A cluster that lacks it has an empty one.
type group struct {
	name         string
	source, weir *kafkaio.Group
}

func groupName(name string) string { return fmt.Sprintf("group %q", name) }

// pairGroups returns the groups of either cluster by name, except those whose offsets could not be read.
func (im *Importer) pairGroups(ctx context.Context, query kafkaio.GroupQuery, found problems) []group {
	var source, weir listing
	source.groups, source.err = im.Source.Groups(ctx, query)
	query.Stable = false
	weir.groups, weir.err = im.Weir.Groups(ctx, query)
	return pair(source, weir, found)
}

// listing has the groups of one cluster. With an error, it may lack some.
type listing struct {
	groups map[string]*kafkaio.Group
	err    error
}

// group returns an empty group if the cluster lacks it, and nil if that is unknown. Taking an unlisted group for an
// empty one would let Back lower its offsets.
func (l listing) group(name string) *kafkaio.Group {
	if l.groups[name] == nil && l.err == nil {
		return &kafkaio.Group{Commits: kafkaio.Commits{}}
	}
	return l.groups[name]
}

func pair(source, weir listing, found problems) []group {
	found.add("", source.err)
	found.add("", weir.err)
	all := maps.Clone(source.groups)
	maps.Copy(all, weir.groups)
	var groups []group
	for _, name := range sortedKeys(all) {
		g := group{name: name, source: source.group(name), weir: weir.group(name)}
		if g.source == nil || g.weir == nil {
			continue
		}
		if err := cmp.Or(g.source.Err, g.weir.Err); err != nil {
			found.add(groupName(name), err)
			continue
		}
		groups = append(groups, g)
	}
	return groups
}

// readGroups returns the groups that have offsets on the source in topics that are not promoted.
func (im *Importer) readGroups(ctx context.Context, s *survey, stable bool, found problems) []group {
	query := kafkaio.GroupQuery{Group: im.Groups.has, Topic: s.unpromoted, Stable: stable}
	var groups []group
	for _, g := range im.pairGroups(ctx, query, found) {
		if len(g.source.Commits) > 0 {
			groups = append(groups, g)
		}
	}
	return groups
}

func (g group) state() GroupState {
	if g.weir.InUse {
		return GroupMoved
	}
	for id, commit := range g.source.Commits {
		if copied, ok := g.weir.Commits[id]; !ok || copied != commit {
			return GroupBehind
		}
	}
	return GroupCopied
}

func groupStatuses(groups []group) []GroupStatus {
	statuses := make([]GroupStatus, len(groups))
	for i, g := range groups {
		statuses[i] = GroupStatus{Group: g.name, State: g.state(), Active: g.source.Active}
	}
	return statuses
}

// groupPartition names one committed offset.
type groupPartition struct {
	group string
	kafkaio.Partition
}

// refreshTime is how often unchanged offsets are committed again, so that weir does not expire them before the group
// moves.
const refreshTime = 10 * time.Minute

// groupCopier copies group offsets to weir.
type groupCopier struct {
	im        *Importer
	gates     map[groupPartition]rules.CommitGate
	refreshed time.Time
}

// copy commits the offsets that may be copied, and updates the groups to match.
func (c *groupCopier) copy(ctx context.Context, s *survey, groups []group, found problems) {
	refresh := time.Since(c.refreshed) > refreshTime
	if refresh {
		c.refreshed = time.Now()
	}
	gates := map[groupPartition]rules.CommitGate{}
	due := map[string]kafkaio.Commits{}
	for _, g := range groups {
		due[g.name] = kafkaio.Commits{}
		for id, source := range g.source.Commits {
			p := s.partition(id)
			if g.weir.InUse || p == nil || !p.known || !p.imported() || !p.topic.following() {
				continue
			}
			key := groupPartition{g.name, id}
			gate := c.gates[key]
			commit, passed := gate.Pass(source, p.weir.End)
			gates[key] = gate
			copied, present := g.weir.Commits[id]
			overtaken := commit != source && copied.Offset >= commit.Offset // by a copier with a later survey
			if passed && !overtaken && (refresh || !present || copied != commit) {
				due[g.name][id] = commit
			}
		}
	}
	c.gates = gates
	errs := inParallel(changesAtOnce, groups, func(g group) error { return c.commit(ctx, s, g, due[g.name]) })
	for i, err := range errs {
		found.add(groupName(groups[i].name), err)
	}
}

func (c *groupCopier) commit(ctx context.Context, s *survey, g group, commits kafkaio.Commits) error {
	if len(commits) == 0 {
		return nil
	}
	err := c.im.Weir.CommitCopy(ctx, s.weir, g.name, commits)
	if errors.Is(err, kerr.ErrorForCode(importwire.CodeGroupInUse)) {
		g.weir.InUse = true
		return nil
	}
	if err == nil {
		maps.Copy(g.weir.Commits, commits)
	}
	return err
}
