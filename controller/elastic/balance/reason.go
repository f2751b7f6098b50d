package balance

import (
	"fmt"

	"github.com/weirmq/weir/internal/units"
)

// cause is why a partition moves: a resource, or one of the values below.
type cause int

const (
	causeSwap = cause(resources) + iota
	causeCount
	causePin
	causeSpread
	causeOverflow
	causeCoordinator
)

// reason explains a move by what was measured before the plan. If those measurements do not justify the move, because
// it compensates for an earlier step of the plan, the text says that instead.
func (m *model) reason(p *partition) string {
	from, to := p.origin, p.broker
	switch p.cause {
	case causePin:
		return pinReason(to.ID)
	case causeCoordinator:
		return "coordinator: groups and transactions are coordinated by the fixed brokers, in equal shares"
	case causeSpread:
		return fmt.Sprintf("zones: %s had less than its share of the topic or of all partitions", to.Rack)
	case causeOverflow:
		return fmt.Sprintf("zones: %s has no room for its traffic", from.Rack)
	case causeSwap:
		return fmt.Sprintf("swap: makes room on broker %d for a busier partition", from.ID)
	}
	what, describe := m.measure(p.cause)
	if !m.justified(p) || describe(from) == describe(to) && from.Capacity == to.Capacity {
		return fmt.Sprintf("%s: offsets other moves of the same plan, which leaves broker %d with %d partitions and "+
			"broker %d with %d", what, from.ID, from.count, to.ID, to.count)
	}
	text := fmt.Sprintf("%s: broker %d had %s, broker %d had %s", what, from.ID, describe(from), to.ID, describe(to))
	if from.Capacity != to.Capacity {
		text += fmt.Sprintf("; their capacities are %s and %s", FormatRate(from.Capacity), FormatRate(to.Capacity))
	}
	return text
}

func pinReason(broker int32) string {
	return fmt.Sprintf("pin: an operator placed it on broker %d, which is available again", broker)
}

// justified reports whether p's two brokers differed in the cause of its move before the plan.
func (m *model) justified(p *partition) bool {
	from, to := p.origin, p.broker
	if p.cause == causeCount {
		return evening(from.countBefore, from.Capacity, to.countBefore, to.Capacity) > 0
	}
	used := from.demandBefore[p.cause] / from.Capacity
	return used > to.demandBefore[p.cause]/to.Capacity && (p.cause != cause(saturation) || used > m.limit[saturation])
}

// measure names a cause, and describes a broker's amount of it before the plan.
func (m *model) measure(c cause) (what string, describe func(*broker) string) {
	sent := func(b *broker) string {
		rate := b.Egress(b.before)
		return fmt.Sprintf("%s (%.0f%% of capacity)", FormatRate(rate), 100*rate/b.Capacity)
	}
	switch c {
	case causeCount:
		return "partition count", func(b *broker) string { return fmt.Sprint(b.countBefore) }
	case cause(ingress):
		return "bytes in", func(b *broker) string { return FormatRate(b.before.In) }
	case cause(requests):
		return "request rate", func(b *broker) string { return fmt.Sprintf("%.0f/s", b.before.Requests) }
	case cause(saturation):
		return fmt.Sprintf("egress above %.0f%%", 100*m.limit[saturation]), sent
	}
	return "egress", sent
}

// FormatRate formats bytes per second, such as "1.5 MiB/s".
func FormatRate(bytes float64) string { return units.FormatSize(bytes) + "/s" }
