package clustersettings

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirmq/weir/internal/units"
)

// Unit says what a setting's number means.
type Unit int

// The units.
const (
	Millis  Unit = iota
	Minutes      // milliseconds, which Kafka writes as minutes
	Bytes
	Count
	Bool   // 0 or 1
	Ratio  // millionths
	Clock  // an index in clocks
	Policy // policyCompact and policyDelete as bits
	Budget // thousandths of a PUT per second, BudgetAuto or Unlimited
)

const (
	ratioOne      = 1_000_000
	policyCompact = 1
	policyDelete  = 2
	unlimited     = "unlimited"
)

var (
	clocks   = []string{"CreateTime", "LogAppendTime"}
	policies = []string{"", "compact", "delete", "compact,delete"}
)

// Text returns a value as Kafka writes it.
func (s Setting) Text(value int64) string {
	switch {
	case value == Unlimited && s.Has(Negative):
		return "-1"
	case s.Unit == Minutes:
		return strconv.FormatInt(min(value/minute, s.Max/minute), 10)
	case s.Unit == Bool:
		return strconv.FormatBool(value != 0)
	case s.Unit == Ratio:
		return strconv.FormatFloat(float64(value)/ratioOne, 'f', -1, 64)
	case s.Unit == Clock:
		return clocks[value]
	case s.Unit == Policy:
		return policies[value]
	case s.Unit == Budget:
		return formatBudget(value)
	}
	return strconv.FormatInt(min(value, s.Max), 10)
}

// ParseText is the inverse of Text. It reports whether the setting may have the value.
func (s Setting) ParseText(text string) (value int64, ok bool) {
	switch s.Unit {
	case Bool:
		value = int64(slices.Index([]string{"false", "true"}, strings.ToLower(text)))
	case Ratio:
		f, err := strconv.ParseFloat(text, 64)
		return int64(math.Round(f * ratioOne)), err == nil && 0 <= f && f <= 1
	case Clock:
		value = int64(slices.Index(clocks, text))
	case Policy:
		return parsePolicy(text)
	case Budget:
		return parseBudget(text)
	case Minutes:
		return s.parseMultiple(text, minute)
	default:
		return s.parseMultiple(text, 1)
	}
	return value, value >= 0
}

// parseMultiple reads an integer that counts steps of the setting's unit.
func (s Setting) parseMultiple(text string, step int64) (value int64, ok bool) {
	n, err := strconv.ParseInt(text, 10, 64)
	if n < 0 {
		return Unlimited, err == nil && s.Has(Negative)
	}
	return n * step, err == nil && n <= s.Max/step && n*step >= s.Min
}

func parsePolicy(text string) (bits int64, ok bool) {
	if text == "" {
		return 0, true
	}
	for item := range strings.SplitSeq(text, ",") {
		bit := slices.Index(policies, strings.TrimSpace(item))
		if bit <= 0 {
			return 0, false
		}
		bits |= int64(bit)
	}
	return bits, true
}

// Expected describes the values that ParseText accepts.
func (s Setting) Expected() string {
	switch s.Unit {
	case Bool:
		return "true or false"
	case Ratio:
		return "a number from 0 to 1"
	case Clock:
		return strings.Join(clocks, " or ")
	case Policy:
		return "a comma-separated list of compact and delete"
	case Budget:
		return expectedBudget
	case Minutes:
		return s.expectedMultiple(minute)
	default:
		return s.expectedMultiple(1)
	}
}

func (s Setting) expectedMultiple(step int64) string {
	text := fmt.Sprintf("an integer from %d to %d", (s.Min+step-1)/step, s.Max/step)
	if s.Has(Negative) {
		text += ", or -1 for unlimited"
	}
	return text
}

// Format returns a value as the flag accepts it.
func (s Setting) Format(value int64) string {
	switch duration := s.Unit == Millis || s.Unit == Minutes; {
	case value == Unlimited && s.Unit != Budget:
		return unlimited
	case duration && value > 0 && value%day == 0:
		return strconv.FormatInt(value/day, 10) + "d"
	case duration:
		return (time.Duration(value) * time.Millisecond).String()
	case s.Unit == Bytes && value > 0 && value%mib == 0:
		return strconv.FormatInt(value/mib, 10) + "MiB"
	}
	return s.Text(value)
}

// ParseFlag is the inverse of Format. Its error says what the flag accepts.
func (s Setting) ParseFlag(text string) (int64, error) {
	if s.Max == Unlimited && (text == unlimited || text == "-1") {
		return Unlimited, nil
	}
	value, err := s.parseUnit(text)
	if err == nil && s.Min <= value && value <= s.Max {
		return value, nil
	}
	var kind string
	switch s.Unit {
	case Millis, Minutes:
		kind = "a duration (such as 90s, 12h or 7d)"
	case Bytes:
		kind = "a size (such as 4096, 512KiB or 10GiB)"
	default:
		return 0, errors.New("expected " + s.Expected())
	}
	if s.Max == Unlimited {
		return 0, fmt.Errorf("expected %s of at least %s, or unlimited", kind, s.Format(s.Min))
	}
	return 0, fmt.Errorf("expected %s from %s to %s", kind, s.Format(s.Min), s.Format(s.Max))
}

func (s Setting) parseUnit(text string) (int64, error) {
	switch s.Unit {
	case Millis, Minutes:
		d, err := units.Duration(text)
		if d < 0 { // it might round to zero
			return -1, err
		}
		return d.Milliseconds(), err
	case Bytes:
		return units.Size(text)
	case Count:
		return strconv.ParseInt(text, 0, 64)
	case Bool:
		on, err := units.Bool(text)
		if on {
			return 1, err
		}
		return 0, err
	default:
		if value, ok := s.ParseText(text); ok {
			return value, nil
		}
		return 0, strconv.ErrSyntax
	}
}

// Alias is another name that Kafka has for a setting, in a coarser unit.
type Alias struct {
	Name string
	ID   ID
	step int64
}

// Aliases lists the aliases, highest precedence first. A setting's own name overrides them all. It is read-only.
var Aliases = []Alias{
	{"log.retention.minutes", Retention, minute},
	{"log.retention.hours", Retention, hour},
	{"log.roll.hours", SegmentAge, hour},
}

// ParseText is Setting.ParseText in the unit of the alias.
func (a Alias) ParseText(text string) (value int64, ok bool) {
	return Table[a.ID].parseMultiple(text, a.step)
}

// Expected describes the values that ParseText accepts.
func (a Alias) Expected() string { return Table[a.ID].expectedMultiple(a.step) }

// Text returns a value in the unit of the alias. It rounds up, so that a short time does not become none.
func (a Alias) Text(value int64) string {
	if value == Unlimited && Table[a.ID].Has(Negative) {
		return "-1"
	}
	return strconv.FormatInt(min((value-1)/a.step+1, maxInt), 10)
}
