package clustersettings

import (
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// BudgetAuto is the value of WALBudget that leaves the budget to each broker, which knows its store and --wal-linger.
const BudgetAuto = 0

const (
	budgetOne = 1000 // the value of one PUT per second

	// The lowest budget makes a write wait as long as the longest --wal-linger does.
	putsPerSecondMin = 0.1
	putsPerSecondMax = 1_000_000

	// Zero is refused, because it could mean no budget as well as no PUTs.
	expectedBudget = "auto, none, or PUTs a second from 0.1 to 1000000"
)

var budgetPattern = regexp.MustCompile(`^([0-9]*\.?[0-9]+)\s*(/\s*s(ec|econd)?)?$`)

func parseBudget(text string) (value int64, ok bool) {
	text = strings.ToLower(strings.TrimSpace(text))
	switch text {
	case "auto":
		return BudgetAuto, true
	case "none", unlimited, "-1":
		return Unlimited, true
	}
	match := budgetPattern.FindStringSubmatch(text)
	if match == nil {
		return 0, false
	}
	puts, err := strconv.ParseFloat(match[1], 64)
	if err != nil || puts < putsPerSecondMin || puts > putsPerSecondMax {
		return 0, false
	}
	return int64(math.Round(puts * budgetOne)), true
}

func formatBudget(value int64) string {
	switch value {
	case BudgetAuto:
		return "auto"
	case Unlimited:
		return "none"
	}
	return strconv.FormatFloat(PutsPerSecond(value), 'f', -1, 64)
}

// PutsPerSecond converts a value of WALBudget. The result is 0 for auto, and infinite for none.
func PutsPerSecond(value int64) float64 {
	if value == Unlimited {
		return math.Inf(1)
	}
	return float64(value) / budgetOne
}

// ProducerLinger returns the linger.ms that suits an object WAL with a budget, or 0 if there is no budget. It is a
// quarter of the time between two PUTs, so that a producer's five requests in flight span that time. With less, the
// producer sends all five at once, and its later records miss the next PUT.
func ProducerLinger(putsPerSecond float64) time.Duration {
	if putsPerSecond <= 0 {
		return 0
	}
	return time.Duration(float64(time.Second) / putsPerSecond / 4).Round(time.Millisecond)
}
