package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirmq/weir/controller/metadata"
)

// The causes that block consumers at some offset.
const (
	DataLoss       Cause = "data_loss"
	UnrecordedLoss Cause = "unrecorded_loss"
	ReadsStalled   Cause = "reads_stalled"
)

// LossConfigPrefix and a partition number name the read-only topic setting by which brokers tell Kafka clients what
// that partition has lost.
const LossConfigPrefix = "weir.lost."

// Damage counts the losses of a cluster that are recorded, and neither repaired nor accepted.
type Damage struct {
	LostObjects       int `json:"lostObjects"`
	DamagedPartitions int `json:"damagedPartitions"`
}

// Max combines the counts of two nodes, each of which counts the whole cluster.
func (d Damage) Max(o Damage) Damage {
	return Damage{max(d.LostObjects, o.LostObjects), max(d.DamagedPartitions, o.DamagedPartitions)}
}

// Problem describes d, which has damaged partitions.
func (d Damage) Problem() Problem {
	text := fmt.Sprintf("%d partition(s) have lost records or state", d.DamagedPartitions)
	if d.LostObjects > 0 {
		text += fmt.Sprintf(", and %d object(s) are missing or corrupt", d.LostObjects)
	}
	return Problem{DataLoss, text + "; see weir recover", true}
}

func (r *Report) addLosses(f Facts) {
	r.Damage = f.Damage
	if f.Damage.DamagedPartitions > 0 {
		r.Problems = append(r.Problems, f.Damage.Problem())
	}
	if f.UnrecordedLosses > 0 {
		r.Problems = append(r.Problems, Problem{UnrecordedLoss, fmt.Sprintf("%d object(s) are missing or corrupt, and the "+
			"log has their keys; recording that needs space in the metadata and the cluster's marker in the store",
			f.UnrecordedLosses), true})
	}
	if f.StalledReads > 0 {
		r.Problems = append(r.Problems, Problem{ReadsStalled, fmt.Sprintf("consumers cannot get past %d offset(s): "+
			"reads fail or do not complete, or a transaction hangs", f.StalledReads), true})
	}
}

// Damaged finds the partitions that have lost data. It is valid only for the metadata state that FindDamage was given.
type Damaged struct {
	state   *metadata.State
	objects int
	extents map[uint64][]metadata.LostExtent // by stream
}

// FindDamage reads the recorded losses.
func FindDamage(s *metadata.State) Damaged {
	losses := s.Losses()
	d := Damaged{state: s, objects: len(losses), extents: map[uint64][]metadata.LostExtent{}}
	for _, l := range losses {
		for _, x := range l.Extents {
			d.extents[x.Stream] = append(d.extents[x.Stream], x)
		}
	}
	return d
}

// Has reports whether a partition has lost an object, or a part of an earlier owner's WAL. A loss in its newest leader
// epoch (Holed) makes it offline instead of damaged.
func (d Damaged) Has(p metadata.Partition) bool {
	return len(d.extents[p.Stream]) > 0 || !p.Holed && len(d.holes(p.Stream)) > 0
}

func (d Damaged) holes(stream uint64) []metadata.Hole {
	st, _ := d.state.Outline(stream)
	return slices.DeleteFunc(st.Holes, func(h metadata.Hole) bool { return h.Accepted })
}

// Describe says what a stream has lost, or returns "".
func (d Damaged) Describe(stream uint64) string {
	var spans []Span
	for _, x := range d.extents[stream] {
		spans = append(spans, Span{x.Start, x.End})
	}
	for _, h := range d.holes(stream) {
		spans = append(spans, Span{h.From, h.To})
	}
	return DescribeSpans(spans)
}

// Span is the offsets [From, To), or a checkpoint if there are none. To is negative if it is unknown.
type Span struct{ From, To int64 }

// describedSpans bounds the length of a description.
const describedSpans = 8

// DescribeSpans returns a text such as "offsets 0-9, 20-29 and a checkpoint". It reorders spans.
func DescribeSpans(spans []Span) string {
	slices.SortFunc(spans, func(a, b Span) int { return cmp.Compare(a.From, b.From) })
	var joined []Span
	var parts []string
	for _, s := range spans {
		switch last := len(joined) - 1; {
		case s.From == s.To:
			parts = []string{"a checkpoint"}
		case last >= 0 && joined[last].To == s.From:
			joined[last].To = s.To
		default:
			joined = append(joined, s)
		}
	}
	var runs []string
	for _, s := range joined[:min(len(joined), describedSpans)] {
		if s.To < 0 {
			runs = append(runs, fmt.Sprintf("from %d on", s.From))
		} else {
			runs = append(runs, fmt.Sprintf("%d-%d", s.From, s.To-1))
		}
	}
	if more := len(joined) - describedSpans; more > 0 {
		runs = append(runs, fmt.Sprintf("%d more runs", more))
	}
	if len(runs) > 0 {
		parts = slices.Insert(parts, 0, "offsets "+strings.Join(runs, ", "))
	}
	return strings.Join(parts, " and ")
}
