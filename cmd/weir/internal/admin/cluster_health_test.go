package admin

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/health"
)

func TestClusterStatusTellsOutagesFromWarnings(t *testing.T) {
	report := func(f health.Facts) nodeReport { return nodeReport{Report: health.Evaluate(f)} }
	live, voter := NodeView{Node: 2, State: "live"}, NodeView{Node: 2, Raft: "voter", Answers: true}
	for _, c := range []struct {
		leader int32
		node   NodeView
		report nodeReport
		want   string
	}{
		{1, live, report(health.Facts{}), "^$"},
		{1, live, nodeReport{}, "^$"}, // an older version
		{-1, voter, report(health.Facts{NoLeader: true}), "^outage: no_quorum: .* 1 of 1 voters.*\n$"},
		{1, voter, report(health.Facts{NoLeader: true, OfflinePartitions: 3}), "^warning: node 2: no_quorum.*\n$"},
		{1, live, report(health.Facts{OfflinePartitions: 3}), "^outage: offline_partitions: 3 .*\n$"},
		{1, live, report(health.Facts{WALFull: true}), "^outage: node 2: wal_full.*\n$"},
		{1, live, nodeReport{err: io.EOF}, "^warning: node 2: unreachable: EOF\n$"},
		{1, NodeView{State: "live", LeaseLeft: new(int64(0))}, nodeReport{}, "^outage: node 0: no_lease.*\n$"},
		{1, NodeView{State: "draining"}, report(health.Facts{Draining: true}), "^warning: node 0: draining.*\n$"},
		{1, NodeView{State: "fenced"}, nodeReport{}, "^warning: node 0: fenced.*\n$"},
	} {
		s := diagnose(&clusterView{Leader: c.leader, Nodes: []NodeView{c.node}}, []nodeReport{c.report})
		require.Regexp(t, c.want, s.problemLines())
		var out strings.Builder
		require.Equal(t, strings.HasPrefix(c.want, "^outage"), s.write(&out, true) != nil, c.want)
		require.Regexp(t, `(?s)^\{\n  "cluster": .*"nodes": .*"outage": .*"problems": \[`, out.String())
	}
}
