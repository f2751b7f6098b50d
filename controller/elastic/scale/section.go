package scale

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirmq/weir/controller/elastic/fleet"
	"github.com/weirmq/weir/internal/host"
)

// section is the part of the fleet in one zone, or the whole fleet if its pools have no zones.
type section struct {
	zone    string
	supply  [2]supply   // by market
	surplus []host.Time // element k is since when more than k brokers have been surplus

	// Of the current plan.
	sizing
	pools   []fleet.Pool
	members members
	minimum int // the fewest brokers in the zone: one or ZoneMinimum
	floor   int // instances that bring the zone to its minimum, with its brokers outside the fleet
	need    int // the larger of floor and the instances that the zone's own load takes
	granted int // how many of the launches that it lacks fit within the fleet's limit
}

// updateSections groups the pools and the roster by zone.
func (p *Planner) updateSections(pools []fleet.Pool) {
	for _, s := range p.sections {
		s.pools = nil
	}
	for _, pool := range pools {
		at, found := slices.BinarySearchFunc(p.sections, pool.Zone, func(s *section, zone string) int {
			return strings.Compare(s.zone, zone)
		})
		if !found {
			p.sections = slices.Insert(p.sections, at, &section{zone: pool.Zone})
		}
		p.sections[at].pools = append(p.sections[at].pools, pool)
	}
	p.sections = slices.DeleteFunc(p.sections, func(s *section) bool { return s.pools == nil })
	for _, s := range p.sections {
		s.members = p.roster.inZone(s.zone)
		for _, pool := range s.pools {
			s.supply[pool.Market].watch(&p.roster, pool, s.members)
		}
	}
}

// capacity counts the instances that serve or are about to.
func (s *section) capacity() int { return len(s.members.in(starting, active)) }

func (s *section) lacking() int { return max(0, s.want-s.capacity()) }

// blocked reports whether the section is a zone in which every pool fails to deliver brokers.
func (s *section) blocked() bool {
	delivers := func(pool fleet.Pool) bool { return s.supply[pool.Market].trouble == "" }
	return s.zone != "" && !slices.ContainsFunc(s.pools, delivers)
}

// blockedZones returns Plan.Blocked.
func (p *Planner) blockedZones() error {
	var errs []error
	for _, s := range p.sections {
		if !s.blocked() {
			continue
		}
		for _, pool := range s.pools {
			errs = append(errs, fmt.Errorf("zone %s: %s", s.zone, s.supply[pool.Market].trouble))
		}
	}
	return errors.Join(errs...)
}

// down reports whether all of a zone's instances have stopped serving, although the provider lists several.
func (s *section) down() bool {
	stopped := slices.DeleteFunc(s.members.in(starting, missing), func(m *member) bool { return !m.joined })
	return s.zone != "" && len(s.serving) == 0 && len(stopped) >= ZoneMinimum
}

// expected returns how many of the wanted brokers can be counted on.
func (s *section) expected() int {
	switch {
	case s.down():
		return 0
	case !s.blocked():
		return s.want
	case s.supply[fleet.Spot].failing || s.supply[fleet.OnDemand].failing:
		return min(s.want, len(s.serving))
	}
	return min(s.want, s.capacity())
}

// summary returns the section's part of Plan.Summary.
func (s *section) summary() (text string) {
	if s.zone != "" {
		text = fmt.Sprintf("; zone %s: %d serving, %d wanted", s.zone, len(s.serving), s.want)
	}
	for _, pool := range s.pools {
		if trouble := s.supply[pool.Market].trouble; trouble != "" {
			text += "; " + trouble
		}
	}
	for _, m := range s.serving {
		if s.zone != "" && m.broker.Rack != s.zone {
			return text + fmt.Sprintf("; broker %d has rack %q, but its pool needs --rack %s", m.node.ID, m.broker.Rack, s.zone)
		}
	}
	return text
}

func (p *Planner) sum(of func(*section) int) (n int) {
	for _, s := range p.sections {
		n += of(s)
	}
	return n
}

// deal calls give up to n times, each time for the eligible section that comes first in the order. It does nothing if n
// is not positive.
func (p *Planner) deal(n int, eligible func(*section) bool, order func(a, b *section) int, give func(*section)) {
	for range n {
		list := slices.DeleteFunc(slices.Clone(p.sections), func(s *section) bool { return !eligible(s) })
		if len(list) == 0 {
			return
		}
		give(slices.MinFunc(list, order))
	}
}
