package userapi

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/console"
	"github.com/weirmq/weir/broker/kafkaops"
)

type groupRow struct {
	Group string `json:"group"`
	Type  string `json:"type"`
	State string `json:"state"`
	Lag   *int64 `json:"lag"`
}

// serveGroups measures the lag of only the groups on the page, unless the lag decides which those are.
func serveGroups(q *request) error {
	rows, err := listGroups(q)
	if err != nil {
		return err
	}
	byLag := strings.TrimPrefix(q.params.Get("sort"), "-") == "lag" || q.params.Has("lag")
	if byLag {
		q.measureLags(rows)
	}
	page, err := console.Select(rows, q.params)
	if err != nil {
		return err
	}
	if !byLag {
		q.measureLags(page.Rows)
	}
	return writeJSON(q.w, page)
}

// measureLags leaves the lag of a group unknown if the user may not describe it, or the request runs out of time.
func (q *request) measureLags(rows []groupRow) {
	var names []string
	for _, row := range rows {
		names = append(names, row.Group)
	}
	for i, d := range kafkaops.DescribeGroups(q.ctx, q.kafka, names...) {
		if d.Err == nil {
			rows[i].Lag = known(d.Group.TotalLag())
		}
	}
}

func listGroups(q *request) (rows []groupRow, _ error) {
	resp, err := kmsg.NewPtrListGroupsRequest().RequestWith(q.ctx, q.kafka)
	if err != nil {
		return nil, err
	}
	for _, g := range resp.Groups {
		rows = append(rows, groupRow{g.Group, g.GroupType, g.GroupState, nil})
	}
	slices.SortFunc(rows, func(a, b groupRow) int { return strings.Compare(a.Group, b.Group) })
	return rows, kerr.ErrorForCode(resp.ErrorCode)
}

func (q *request) group() (*kafkaops.Group, error) {
	name, err := q.name("group")
	if err != nil {
		return nil, err
	}
	return kafkaops.DescribeGroup(q.ctx, q.kafka, name)
}

func serveGroup(q *request) error {
	g, err := q.group()
	if err != nil {
		return err
	}
	return writeJSON(q.w, struct {
		groupRow
		Protocol string `json:"protocol"`
		Members  int    `json:"members"`
	}{groupRow{g.Name, g.Type, g.State, known(g.TotalLag())}, g.Protocol, len(g.Members)})
}

type memberRow struct {
	Client     string `json:"client"`
	Host       string `json:"host"`
	Member     string `json:"member"`
	Assignment string `json:"assignment"`
}

func listMembers(q *request) (rows []memberRow, _ error) {
	g, err := q.group()
	if err != nil {
		return nil, err
	}
	for _, m := range g.Members {
		rows = append(rows, memberRow{m.Client, m.Host, m.ID, formatPartitions(m.Assignment)})
	}
	return rows, nil
}

// formatPartitions returns a line for each topic, such as "orders: 0–3, 7".
func formatPartitions(set kadm.TopicsSet) string {
	var lines []string
	for _, t := range set.Sorted() {
		var runs []string
		for rest := t.Partitions; len(rest) > 0; {
			n := 1
			for n < len(rest) && rest[n] == rest[n-1]+1 {
				n++
			}
			run := strconv.Itoa(int(rest[0]))
			if n > 1 {
				run = fmt.Sprintf("%d–%d", rest[0], rest[n-1])
			}
			runs, rest = append(runs, run), rest[n:]
		}
		lines = append(lines, t.Topic+": "+strings.Join(runs, ", "))
	}
	return strings.Join(lines, "\n")
}

type offsetRow struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    *int64 `json:"offset"`
	End       *int64 `json:"end"`
	Lag       *int64 `json:"lag"`
}

func listOffsets(q *request) (rows []offsetRow, _ error) {
	g, err := q.group()
	if err != nil {
		return nil, err
	}
	for _, o := range g.Offsets {
		rows = append(rows, offsetRow{o.Topic, o.Partition, known(o.Committed), known(o.HighWatermark), known(o.Lag)})
	}
	return rows, nil
}

// resetPlan is the response of a preview, and the body that applies it.
type resetPlan struct {
	Changes []kafkaops.OffsetChange `json:"changes"`
}

func serveResetPreview(q *request) error {
	to, err := q.position("to")
	if err != nil {
		return err
	}
	partitions, err := q.partitions()
	if err != nil {
		return err
	}
	g, err := q.group()
	if err != nil {
		return err
	}
	if len(g.Members) > 0 {
		return kafkaops.ErrGroupHasMembers
	}
	reset := kafkaops.Reset{Group: g.Name, To: *to, Partitions: partitions}
	if topic := q.params.Get("topic"); topic != "" {
		reset.Topics = []string{topic}
	}
	changes, err := reset.Plan(q.ctx, q.admin)
	if err != nil {
		return err
	}
	return writeJSON(q.w, resetPlan{changes})
}

// serveReset commits the offsets of a preview, however far the logs have grown since.
func serveReset(q *request) error {
	group, err := q.name("group")
	if err != nil {
		return err
	}
	var plan resetPlan
	if err := readJSON(q.r, bodyBytesMax, &plan); err != nil {
		return err
	}
	negative := func(c kafkaops.OffsetChange) bool { return c.Offset < 0 }
	if len(plan.Changes) == 0 || slices.ContainsFunc(plan.Changes, negative) {
		return refuse(http.StatusBadRequest, "send the changes of a preview")
	}
	if err := kafkaops.CommitReset(q.ctx, q.admin, group, plan.Changes); err != nil {
		return err
	}
	return writeJSON(q.w, plan)
}
