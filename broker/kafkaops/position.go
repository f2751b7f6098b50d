package kafkaops

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/internal/units"
)

// PositionHelp lists the forms of a Position.
const PositionHelp = "start, end, an offset, -N for the last N, " +
	"a time such as '2026-01-31 12:00' (UTC unless it has a zone), or an age such as 2h"

// Position, which can be a flag, selects an offset in each partition. The zero value is the log start offset.
type Position struct {
	text string
	kind positionKind
	n    int64
}

// End returns the position after the last record.
func End() Position { return Position{text: "end", kind: fromEnd} }

type positionKind uint8

const (
	fromStart positionKind = iota // n is an offset
	fromEnd                       // n offsets before the end
	fromTime                      // n is Unix milliseconds
)

func (p *Position) String() string { return p.text }

// Type names the flag's value in --help.
func (*Position) Type() string { return "position" }

// Set parses the forms of PositionHelp.
func (p *Position) Set(s string) error {
	*p = Position{text: s}
	switch strings.ToLower(s) {
	case "start", "earliest", "beginning":
		return nil
	case "end", "latest":
		p.kind = fromEnd
		return nil
	}
	if n, err := strconv.ParseUint(strings.TrimPrefix(s, "-"), 10, 62); err == nil {
		p.n = int64(n)
		if strings.HasPrefix(s, "-") {
			p.kind = fromEnd
		}
		return nil
	}
	p.kind = fromTime
	if age, err := units.Duration(s); err == nil {
		p.n = max(0, time.Now().Add(-age.Abs()).UnixMilli())
		return nil
	}
	t, err := parseTime(s)
	if err != nil {
		return err
	}
	p.n = max(0, t.UnixMilli())
	return nil
}

// parseTime reads a date, with an optional time of day and then an optional zone.
func parseTime(s string) (time.Time, error) {
	s = strings.TrimSuffix(strings.ToUpper(s), " UTC")
	s = strings.ReplaceAll(strings.Replace(s, " ", "T", 1), " ", "")
	for _, layout := range []string{
		time.DateOnly, "2006-01-02T15:04", "2006-01-02T15:04:05", "2006-01-02T15:04Z07:00", time.RFC3339,
		"2006-01-02T15:04Z0700", "2006-01-02T15:04:05Z0700",
	} {
		t, err := time.Parse(layout, s)
		if err == nil {
			return t, nil
		}
	}
	return time.Time{}, errors.New("expected " + PositionHelp)
}

// Offset is the position for partitions that are not resolved in advance.
func (p *Position) Offset() kgo.Offset {
	switch {
	case p.kind == fromEnd:
		return kgo.NewOffset().AtEnd().Relative(-p.n)
	case p.kind == fromTime:
		return kgo.NewOffset().AfterMilli(p.n)
	case p.n > 0:
		return kgo.NewOffset().At(p.n)
	}
	return kgo.NewOffset().AtStart()
}

// Range is a resolved position, with the bounds of its partition.
type Range struct{ Start, At, End int64 }

// Resolve finds the position in some partitions of a topic, clamped to their logs. With committed, a log ends at its
// last stable offset.
func (p *Position) Resolve(
	ctx context.Context, adm *kadm.Client, topic string, partitions []int32, committed bool,
) (map[int32]Range, error) {
	listEnds := adm.ListEndOffsets
	if committed {
		listEnds = adm.ListCommittedOffsets
	}
	starts, startErr := adm.ListStartOffsets(ctx, topic)
	ends, endErr := listEnds(ctx, topic)
	lists, failure := []kadm.ListedOffsets{starts, ends}, errors.Join(startErr, endErr)
	if p.kind == fromTime {
		timed, err := adm.ListOffsetsAfterMilli(ctx, p.n, topic)
		lists, failure = append(lists, timed), errors.Join(failure, err)
	}
	ranges := map[int32]Range{}
	for _, partition := range partitions {
		var found [3]int64
		for i, list := range lists {
			listed, ok := list.Lookup(topic, partition)
			if !ok {
				listed.Err = errors.Join(errors.New("its offsets are not available"), failure)
			}
			if listed.Err != nil {
				return nil, fmt.Errorf("topic %s partition %d: %w; see weir topic describe %[1]s", topic, partition, listed.Err)
			}
			found[i] = listed.Offset
		}
		ranges[partition] = p.Within(found[0], found[1], found[2])
	}
	return ranges, nil
}

// Time returns the position's Unix milliseconds, if it is a time.
func (p *Position) Time() (ms int64, isTime bool) { return p.n, p.kind == fromTime }

// IsStart reports whether the position is the log start offset.
func (p *Position) IsStart() bool { return p.kind == fromStart && p.n == 0 }

// Within returns the position in one log. For a time, timed is the first offset at or after it.
func (p *Position) Within(start, end, timed int64) Range {
	at := [...]int64{fromStart: p.n, fromEnd: end - p.n, fromTime: timed}[p.kind]
	return Range{Start: start, At: max(start, min(at, end)), End: end}
}

// SelectPartitions checks that a topic has the wanted partitions, and returns all of them if none is wanted.
func SelectPartitions(t kadm.TopicDetail, wanted []int32) ([]int32, error) {
	if t.Err != nil {
		return nil, fmt.Errorf("topic %s: %w", t.Topic, t.Err)
	}
	for _, partition := range wanted {
		if _, ok := t.Partitions[partition]; !ok {
			return nil, fmt.Errorf("topic %s has no partition %d; its partitions are 0 to %d", t.Topic, partition,
				len(t.Partitions)-1)
		}
	}
	if len(wanted) == 0 {
		return t.Partitions.Numbers(), nil
	}
	return wanted, nil
}
