package copier

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/kafkaio"
)

// chores make the copies follow the source in everything but their records.
type chores struct {
	im     *Importer
	notice func(string)
	last   atomic.Pointer[choresOutcome]

	mu      sync.Mutex // held for a whole round
	filter  *settingFilter
	leftOut map[string]string // by topic, as last announced
	groups  *groupCopier
}

type choresOutcome struct {
	groups   []GroupStatus
	problems []string
}

func newChores(im *Importer, notice func(string)) *chores {
	c := &chores{
		im: im, notice: notice, filter: newSettingFilter(im.Weir), leftOut: map[string]string{}, groups: &groupCopier{im: im},
	}
	c.last.Store(&choresOutcome{groups: []GroupStatus{}})
	return c
}

// do runs one round. It only reads s, which steering may still be reading too.
func (c *chores) do(ctx context.Context, s *survey) *choresOutcome {
	c.mu.Lock()
	defer c.mu.Unlock()
	found := problems{}
	groups := c.im.readGroups(ctx, s, false, found)
	c.groups.copy(ctx, s, groups, found)
	c.followSettings(ctx, s, found)
	c.followStarts(ctx, s, found)
	outcome := &choresOutcome{groups: groupStatuses(groups), problems: found.lines()}
	c.last.Store(outcome)
	return outcome
}

// followStarts deletes what the source has deleted. It leaves a partition that the source has overtaken, whose records
// only weir still has, until the copy goes on.
func (c *chores) followStarts(ctx context.Context, s *survey, found problems) {
	var starts []kafkaio.At
	for _, p := range s.partitions(func(p *partition) bool { return p.topic.following() && p.imported() && p.known }) {
		if p.weir.Start < p.source.Start && p.source.Start <= p.weir.End {
			starts = append(starts, kafkaio.At{Route: s.weir.Route(p.Partition), Offset: p.source.Start})
		}
	}
	for id, result := range c.im.Weir.Trim(ctx, starts) {
		found.add(partitionName(id), result.Err)
	}
}

func (c *chores) followSettings(ctx context.Context, s *survey, found problems) {
	var names []string
	for _, t := range s.topics {
		if t.following() && t.settings != nil {
			names = append(names, t.name)
		}
	}
	copies := c.im.Weir.Settings(ctx, names)
	for _, name := range names {
		if err := copies[name].Err; err != nil {
			found.add(name, err)
			continue
		}
		changes, leftOut, err := c.filter.split(ctx, name, s.topic(name).settings.Changes(copies[name].Value))
		if len(changes) > 0 {
			err = c.im.Weir.Configure(ctx, name, changes)
		}
		found.add(name, err)
		if list := strings.Join(leftOut, ", "); list != "" && list != c.leftOut[name] {
			c.leftOut[name] = list
			c.notice(name + ": left out the settings that weir does not accept: " + list)
		}
	}
}
