package migrate

import (
	"crypto/rand"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirmq/weir/broker/importwire"
)

// createOverdue creates a topic that keeps records past a limit, as Kafka does until their segment is deleted.
func (s side) createOverdue(topic, limit, value string) {
	zero := []int64{0}
	for _, req := range []importwire.Request{
		{Op: importwire.Create, Topics: []importwire.Change{
			{Name: topic, Starts: zero, Configs: map[string]string{limit: value}},
		}},
		{Op: importwire.Promote, Topics: []importwire.Change{{Name: topic, Ends: zero, Holds: zero}}},
	} {
		_, err := s.writer().Import(s.t.Context(), req)
		require.NoError(s.t, err)
	}
}

func TestPromotionRefusesToExpireUnreadRecords(t *testing.T) {
	for limit, value := range map[string]string{"retention.ms": "86400000", "retention.bytes": "300"} {
		t.Run(limit, func(t *testing.T) {
			r := newRig(t)
			r.kafka.createOverdue("old", limit, value)
			for _, hours := range []time.Duration{50, 40, 30, 3, 2, 1} {
				r.kafka.produceAt("old", time.Now().Add(-hours*time.Hour), rand.Text())
			}
			r.kafka.commit("current", "old", 5)
			plan := r.Run("import plan")
			require.Contains(t, plan, "old: Kafka may have records past the topic's retention")
			require.NotContains(t, plan, "has not read")

			r.kafka.commit("slow", "old", 1)
			require.Contains(t, r.Run("import plan"), `group "slow" has not read`)
			r.Run(runOnce)
			r.Fails(promote, `group "slow" has not read`)
			r.weir.commit("moved", "old", 0)
			r.Fails(promote+" --exclude-groups slow", `group "moved" has not read`)

			_, err := r.kafka.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: limit, Value: new("-1")}}, "old")
			require.NoError(t, err)
			r.Run(promote)
			require.Equal(t, "-1", r.weir.setting("old", limit))
		})
	}
}

func TestAGroupHasNotReadThePartitionsInWhichItHasNoCommit(t *testing.T) {
	r := newRig(t)
	r.kafka.createOverdue("old", "retention.ms", "86400000")
	r.kafka.produceAt("old", time.Now().Add(-50*time.Hour), "unread")
	grown, err := r.kafka.CreatePartitions(t.Context(), 1, "old")
	require.NoError(t, err)
	require.NoError(t, grown.Error())
	var offsets kadm.Offsets
	offsets.AddOffset("old", 1, 0, -1)
	require.NoError(t, r.kafka.CommitAllOffsets(t.Context(), "partial", offsets))
	require.Contains(t, r.Run("import plan"), `group "partial" has not read`)
}

func TestThePlanListsBrokerSettingsThatDiffer(t *testing.T) {
	r := newRig(t)
	require.NotContains(t, r.Run("import plan"), "broker setting")
	_, err := r.kafka.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{
		{Name: "transaction.max.timeout.ms", Value: new("3600000")}, {Name: "num.partitions", Value: new("6")},
	})
	require.NoError(t, err)
	plan := r.Run("import plan")
	require.Contains(t, plan, "transaction.max.timeout.ms is 3600000 on Kafka and 900000 on weir")
	require.Contains(t, plan, "num.partitions is 6 on Kafka and 1 on weir")
}
