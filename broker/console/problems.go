package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirmq/weir/controller/health"
)

const (
	problemsMax = 12
	nodeIDsMax  = 10 // in one problem
)

// finding is a problem that one or more nodes have.
type finding struct {
	critical bool
	text     string
	nodes    []string
}

type findings []finding

func (list *findings) add(node int32, critical bool, text string) {
	i := slices.IndexFunc(*list, func(f finding) bool { return f.text == text })
	if i < 0 {
		i = len(*list)
		*list = append(*list, finding{critical: critical, text: text})
	}
	(*list)[i].nodes = append((*list)[i].nodes, fmt.Sprint(node))
}

func (b *builder) report(list findings) {
	for _, f := range list {
		who := "Node " + f.nodes[0]
		if len(f.nodes) > 1 {
			who = "Nodes " + strings.Join(f.nodes[:min(len(f.nodes), nodeIDsMax)], ", ")
		}
		if more := len(f.nodes) - nodeIDsMax; more > 0 {
			who += fmt.Sprintf(" and %d more", more)
		}
		b.problem(f.critical, who+": "+f.text+".")
	}
}

func (b *builder) problem(critical bool, text string) {
	p := Problem{"warning", text}
	if critical {
		p.Severity = "critical"
	}
	b.out.Summary.Problems = append(b.out.Summary.Problems, p)
}

func (b *builder) addHealth() {
	var list findings
	offline := 0 // the maximum and not the sum, because every node counts the whole cluster's partitions
	var damage health.Damage
	for _, r := range b.sample.Reports {
		id := r.Usage.Node
		offline = max(offline, r.Health.OfflinePartitions)
		damage = damage.Max(r.Health.Damage)
		for _, p := range r.Health.Problems {
			if p.Cause != health.OfflinePartitions && p.Cause != health.DataLoss {
				list.add(id, p.Outage, p.Message)
			}
		}
		if r.Broker != nil && r.Broker.Truncated {
			list.add(id, false, "too many groups, members or offsets to show all; use weir group")
		}
		if r.Broker != nil && r.Broker.Loading {
			list.add(id, false, "the group coordinator is loading or unavailable; its groups are missing")
		}
	}
	b.out.Summary.Totals.Offline = offline
	if offline > 0 {
		b.problem(true, health.Offline(offline).Message+".")
	}
	if damage.DamagedPartitions > 0 {
		b.problem(true, damage.Problem().Message+".")
	}
	b.report(list)
}

// limitProblems keeps the most severe problems. It relies on "critical" sorting before "warning".
func (b *builder) limitProblems() {
	all := b.out.Summary.Problems
	slices.SortStableFunc(all, func(x, y Problem) int { return cmp.Compare(x.Severity, y.Severity) })
	if len(all) > problemsMax {
		b.out.Summary.Problems = all[:problemsMax]
		b.problem(false, fmt.Sprintf("%d more problems; see weir cluster status.", len(all)-problemsMax))
	}
}
