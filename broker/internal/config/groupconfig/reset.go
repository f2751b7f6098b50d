package groupconfig

import (
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// isoDuration matches the ISO 8601 durations PnDTnHnMn.nS that are not negative.
var isoDuration = regexp.MustCompile(
	`^\+?[Pp](?:(\d+)[Dd])?(?:[Tt](?:(\d+)[Hh])?(?:(\d+)[Mm])?(?:(\d+(?:[.,]\d{0,9})?)[Ss])?)?$`)

// parseReset parses a value of share.auto.offset.reset. An age beyond the range of time.Duration saturates.
func parseReset(v string) (reset OffsetReset, age time.Duration, ok bool) {
	if v == "earliest" {
		return Earliest, 0, true
	}
	text, found := strings.CutPrefix(v, "by_duration:")
	parts := isoDuration.FindStringSubmatch(text)
	if !found || parts == nil || strings.ContainsAny(text[len(text)-1:], "PpTt") {
		return Latest, 0, v == "latest"
	}
	var total float64
	for i, unit := range []time.Duration{24 * time.Hour, time.Hour, time.Minute, time.Second} {
		n, _ := strconv.ParseFloat(strings.Replace(parts[i+1], ",", ".", 1), 64) // an absent part is 0
		total += math.Round(n * float64(unit))
	}
	if total >= math.MaxInt64 {
		return ByDuration, math.MaxInt64, true
	}
	return ByDuration, time.Duration(total), true
}
