package seedpage

import (
	"slices"

	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/timeline"
	"github.com/weirmq/weir/sim/workload"
)

// annotationLimit keeps the faults of a whole seed from burying the operations.
const annotationLimit = 100

func firstViolation(r *workload.Result) *check.Violation {
	if r.Verdict == nil || len(r.Verdict.Violations) == 0 {
		return nil
	}
	return &r.Verdict.Violations[0]
}

// isNotLinearizable asks Porcupine, which the verdict leaves out where a quicker checker has found a violation.
func isNotLinearizable(h *check.History, p check.Partition) bool {
	return slices.ContainsFunc(check.Linear(h).Violations, func(v check.Violation) bool {
		return v.Kind == check.NotLinear && v.Partition == p
	})
}

// Picture returns Porcupine's page of the partition that the verdict complains of first, or else of the first
// partition. It is "" if the run ended before its logs were read back.
func Picture(r *workload.Result) string {
	if r.History == nil || len(r.History.Logs) == 0 {
		return ""
	}
	p := r.History.Logs[0].Partition
	if v := firstViolation(r); v != nil && v.Partition.Topic != "" {
		p = v.Partition
	}
	d := newDrawing(r)
	d.drawRecords()
	d.drawFaults(nil)
	return picture(r.History, p, d.chart)
}

func picture(h *check.History, p check.Partition, chart *timeline.Chart) string {
	var annotations []check.Annotation
	for lane, item := range chart.Items {
		isWanted := item.Style == timeline.Death || item.Style == timeline.Fault && item.Role == timeline.Context
		if isWanted && len(annotations) < annotationLimit {
			annotations = append(annotations, check.Annotation{
				Tag: string(lane.Group), Start: int64(item.From), End: int64(item.To), Text: lane.Name, Details: item.Text,
			})
		}
	}
	page, err := check.Picture(h, p, annotations)
	if err != nil { // the partition has no final log
		return ""
	}
	return string(page)
}
