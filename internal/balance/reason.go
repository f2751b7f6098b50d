package balance

import "fmt"

// cause is why a partition moves: a resource, or one of the values below.
type cause int

const (
	causeSwap = cause(resources) + iota
	causeCount
	causePin
)

// reason explains a move by what was measured before the plan.
func (m *model) reason(p *partition) string {
	from, to := p.origin, p.broker
	compare := func(what string, describe func(*broker) string) string {
		return fmt.Sprintf("%s: broker %d had %s, broker %d had %s", what, from.ID, describe(from), to.ID, describe(to))
	}
	sent := func(b *broker) string {
		rate := b.Egress(b.before)
		return fmt.Sprintf("%s (%.0f%% of capacity)", FormatRate(rate), 100*rate/b.Capacity)
	}
	switch p.cause {
	case causePin:
		return fmt.Sprintf("pin: an operator placed it on broker %d, which is available again", to.ID)
	case causeSwap:
		return fmt.Sprintf("swap: makes room on broker %d for a busier partition", from.ID)
	case causeCount:
		return compare("partition count", func(b *broker) string { return fmt.Sprint(b.countBefore) })
	case cause(ingress):
		return compare("bytes in", func(b *broker) string { return FormatRate(b.before.In) })
	case cause(requests):
		return compare("request rate", func(b *broker) string { return fmt.Sprintf("%.0f/s", b.before.Requests) })
	case cause(saturation):
		return compare(fmt.Sprintf("egress above %.0f%%", 100*m.limit[saturation]), sent)
	}
	return compare("egress", sent)
}

// FormatRate formats bytes per second, such as "1.5 MiB/s".
func FormatRate(bytes float64) string {
	unit := "B"
	for _, larger := range []string{"KiB", "MiB", "GiB"} {
		if bytes >= 1024 {
			bytes, unit = bytes/1024, larger
		}
	}
	return fmt.Sprintf("%.1f %s/s", bytes, unit)
}
