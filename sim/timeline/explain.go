package timeline

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// These keep the steps of a failure to one screen.
const (
	firstInvolvedSteps = 5
	lastInvolvedSteps  = 9
	faultSteps         = 4
	otherContextSteps  = 8
	stepBytes          = 300
	// stepsPerFaultLane keeps a fault that fires at a high rate from crowding out the others.
	stepsPerFaultLane = 2
	// contextReach is how far from the nearest involved item another can be a step.
	contextReach = 5 * time.Second
	// faultReach is the same for faults, of which a seed has many in every second.
	faultReach = 100 * time.Millisecond
	// shortestFocus still shows the requests around a failure that took one instant.
	shortestFocus = 20 * time.Millisecond
)

// Discovery is how a failure was found.
type Discovery struct {
	At   time.Duration
	Text string
	// IsAfterwards says that a check of the finished run found it, so At says nothing about when it happened.
	IsAfterwards bool
}

type candidate struct {
	lane     *Lane
	item     *Item
	distance time.Duration // to the nearest involved item
}

// Explain sets the chart's steps and its focus. The steps are the involved items, the context that is nearest to them,
// and the discovery.
func (c *Chart) Explain(found Discovery) {
	involved := c.involved()
	var anchors []time.Duration
	for _, x := range involved {
		anchors = append(anchors, x.item.Moment())
	}
	if !found.IsAfterwards || len(anchors) == 0 {
		anchors = append(anchors, found.At)
	}
	c.Steps = nil
	for _, x := range append(c.contextNear(anchors, found.At), involved...) {
		c.Steps = append(c.Steps, Step{
			At: x.item.Moment(), Lane: x.lane.Name, Group: x.lane.Group,
			Text: Shorten(x.item.Text, stepBytes), Style: x.item.Style, Role: x.item.Role,
		})
	}
	if len(c.Steps) > 0 {
		c.focusOn(anchors)
	} else { // nothing is known to have led to the failure, so the instant around it would be empty
		c.Focus = &Period{c.Whole.From, max(c.Whole.To, found.At)}
	}
	c.Steps = append(c.Steps, Step{At: found.At, Text: found.Text, IsFailure: true})
	slices.SortStableFunc(c.Steps, func(a, b Step) int { return cmp.Compare(a.At, b.At) })
}

// involved returns the involved items in the order of time, without the middle of a long list.
func (c *Chart) involved() (list []candidate) {
	for lane, item := range c.Items {
		if item.Role == Involved {
			list = append(list, candidate{lane: lane, item: item})
		}
	}
	slices.SortStableFunc(list, func(a, b candidate) int { return cmp.Compare(a.item.Moment(), b.item.Moment()) })
	if len(list) > firstInvolvedSteps+lastInvolvedSteps {
		list = slices.Delete(list, firstInvolvedSteps, len(list)-lastInvolvedSteps)
	}
	return list
}

func (c *Chart) contextNear(anchors []time.Duration, until time.Duration) (chosen []candidate) {
	var near []candidate
	for lane, item := range c.Items {
		if item.Role != Context || item.From > until {
			continue
		}
		distance := time.Duration(math.MaxInt64)
		for _, at := range anchors {
			distance = min(distance, max(0, item.From-at, at-item.end()))
		}
		if distance <= faultReach || distance <= contextReach && lane.Group != Faults {
			near = append(near, candidate{lane, item, distance})
		}
	}
	slices.SortStableFunc(near, func(a, b candidate) int { return cmp.Compare(a.distance, b.distance) })
	var faults []candidate
	byLane := map[*Lane]int{}
	for _, x := range near {
		byLane[x.lane]++
		if x.lane.Group != Faults {
			chosen = append(chosen, x)
		} else if byLane[x.lane] <= stepsPerFaultLane {
			faults = append(faults, x)
		}
	}
	return slices.Concat(faults[:min(len(faults), faultSteps)], chosen[:min(len(chosen), otherContextSteps)])
}

// focusOn shows the anchors, and the steps that are not much further from them than they are from each other.
func (c *Chart) focusOn(anchors []time.Duration) {
	from := slices.Min(anchors)
	to := slices.Max(anchors)
	reach := max(to-from, time.Second)
	focus := Period{from, to}
	for _, s := range c.Steps {
		if s.At >= from-reach && s.At <= to+reach {
			focus.From = min(focus.From, s.At)
			focus.To = max(focus.To, s.At)
		}
	}
	margin := max(focus.To-focus.From, shortestFocus) / 8
	c.Focus = &Period{focus.From - margin, focus.To + margin}
}

// InvolveRecord marks the items that a record passes through. Many consumers may read it, and merges copy it again and
// again, so of those items only the first and the last are marked.
func (c *Chart) InvolveRecord(name string) {
	repeated := map[Style][]*Item{}
	for _, item := range c.Items {
		switch {
		case !slices.Contains(item.Records, name):
		case item.Style == Read, item.Style == Upload, item.Style == Delete, item.Style == Note:
			repeated[item.Style] = append(repeated[item.Style], item)
		default:
			item.Role = Involved
		}
	}
	byMoment := func(a, b *Item) int { return cmp.Compare(a.Moment(), b.Moment()) }
	for _, style := range []Style{Read, Upload, Delete, Note} {
		if items := repeated[style]; len(items) > 0 {
			slices.MinFunc(items, byMoment).Role = Involved
			slices.MaxFunc(items, byMoment).Role = Involved
		}
	}
}
