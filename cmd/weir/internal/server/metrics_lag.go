package server

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/node"
)

const (
	// lagPairsMax bounds the pairs of group and topic that one broker exports by name.
	lagPairsMax = 2000
	// groupLabelMax is the length in bytes from which a group id is shortened.
	groupLabelMax = 255
	// otherLabel names the sum of the remaining pairs. It is not a valid topic name.
	otherLabel = "(other)"
)

var (
	metricLag = gauge("group_lag", "Offsets that a group has yet to consume in a topic.", "group", "type", "topic")

	metricMaxLag = gauge("group_max_partition_lag", "Lag of the partition that is furthest behind.",
		"group", "type", "topic")
	metricProgress = gauge("group_progress", "Sum of a group's committed or finished offsets in a topic.",
		"group", "type", "topic")
	metricAssigned = gauge("group_assigned", "1 if a member of a classic, consumer or streams group reads the topic.",
		"group", "type", "topic")
	metricLagUnknown = gauge("group_lag_unknown_partitions",
		"Group partitions left out of the lag because their leader did not respond.")
	metricLagOmitted = gauge("group_lag_omitted", "Pairs of group and topic that are summed as (other).")
	metricLagAge     = gauge("group_lag_age_seconds", "Time since the lag was measured.")
)

func collectLag(n *node.Node, emit emitFunc) {
	if lags, age, ok := n.RecentLag(); ok {
		emit(metricLagAge, age.Seconds())
		emitLags(lags, emit)
	}
}

// emitLags exports the pairs with the most lag by name, and the sum of the rest.
func emitLags(lags []broker.GroupLag, emit emitFunc) {
	unknown := 0
	for _, l := range lags {
		unknown += l.Unknown
	}
	emit(metricLagUnknown, float64(unknown))
	emit(metricLagOmitted, float64(max(0, len(lags)-lagPairsMax)))
	if len(lags) > lagPairsMax {
		lags = slices.Clone(lags)
		slices.SortStableFunc(lags, func(a, b broker.GroupLag) int { return cmp.Compare(b.Lag, a.Lag) })
		rest := broker.GroupLag{Group: otherLabel, Type: otherLabel, Topic: otherLabel, Partitions: 1}
		for _, l := range lags[lagPairsMax:] {
			rest.Lag, rest.MaxLag = rest.Lag+l.Lag, max(rest.MaxLag, l.MaxLag)
			rest.Progress += l.Progress
		}
		lags = append(lags[:lagPairsMax], rest)
	}
	for _, l := range lags {
		if l.Unknown < l.Partitions { // otherwise 0 would claim that the group has caught up
			group := groupLabel(l.Group)
			emit(metricLag, float64(l.Lag), group, l.Type, l.Topic)
			emit(metricMaxLag, float64(l.MaxLag), group, l.Type, l.Topic)
			emit(metricProgress, float64(l.Progress), group, l.Type, l.Topic)
			emit(metricAssigned, oneIf(l.Assigned), group, l.Type, l.Topic)
		}
	}
}

// groupLabel turns a group id, which may be any bytes, into a label value that no other id has. An id that is too long
// or contains U+FFFD or invalid UTF-8 is cut, repaired and given a hash. The result is then longer than groupLabelMax
// or contains U+FFFD, so it cannot equal an id that was kept as it is.
func groupLabel(id string) string {
	if len(id) <= groupLabelMax && !strings.ContainsRune(id, utf8.RuneError) {
		return id
	}
	sum := sha256.Sum256([]byte(id))
	return fmt.Sprintf("%s#%x", strings.ToValidUTF8(id[:min(len(id), groupLabelMax)], "\uFFFD"), sum[:12])
}
