package migrate

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/cmd/weir/internal/clitest"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/kafkaio"
)

func TestCutover(t *testing.T) {
	r := newRig(t)
	r.kafka.produce("t", "a b c")
	r.kafka.trim("t", 1)
	r.kafka.begin("t", "aborted")(kgo.TryAbort)
	end := r.kafka.begin("t", "d")
	r.kafka.commit("slow", "t", 2)
	r.kafka.commit("fast", "t", 6)
	require.Regexp(t, `t +1 +4 .* translated`, r.Run("import plan"))
	r.Fails(promote, "has not been imported")

	r.Run(runOnce)
	r.weir.requireLog("t", "1:b 2:c")
	require.Equal(t, "86400000", r.weir.setting("t", "retention.ms"))
	require.EqualValues(t, 2, r.weir.committed("slow", "t"))
	require.EqualValues(t, -1, r.weir.committed("fast", "t"), "its records are not there yet")
	r.Fails(promote, "a transaction is open")

	end(kgo.TryCommit)
	r.Fails(promote, "the copy ends at 5 and the source at 7")
	status := r.status()
	require.EqualValues(t, 2, status.Lag)
	require.NotNil(t, status.SecondsUntilOvertaken)
	r.weir.commit("slow", "t", 3)
	r.Run(runOnce)
	require.Equal(t, []copier.GroupStatus{{Group: "fast", State: "copied"}, {Group: "slow", State: "moved"}},
		r.status().Groups)
	require.Regexp(t, `t +equal +3 +0 +0`, r.Run("import verify"))

	r.kafka.commit("fast", "t", 7)
	require.Equal(t, "promoted t\n", r.Run(promote))
	require.Equal(t, "promoted t\n", r.Run(promote))
	require.EqualValues(t, 7, r.weir.committed("fast", "t"))
	require.EqualValues(t, 3, r.weir.committed("slow", "t"))
	r.weir.produce("t", "e")
	r.weir.requireLog("t", "1:b 2:c 5:d 7:e")

	r.kafka.produce("t", "stray")
	r.Fails(runOnce, "t has stray writes: Kafka has 1 offset")
	r.Fails(backOnce, "stray write at offset 7")
	r.Fails("import status", "stray writes")
}

func TestPromotionWaitsForAGroupWithMembers(t *testing.T) {
	r := newRig(t)
	r.kafka.produce("t", "a b")
	r.kafka.create("other", 1, nil)
	r.kafka.produce("other", "a")
	r.kafka.commit("committed", "t", 1)
	for group, opts := range map[string][]kgo.Opt{
		"committed": {kgo.ConsumeTopics("other")},
		"classic":   {kgo.ConsumeTopics("t")},
		"consumer":  {kgo.ConsumeTopics("t"), kgo.ServerSideBalancer()},
		"unrelated": {kgo.ConsumeTopics("other")},
	} {
		opts = append(opts, kgo.ConsumerGroup(group), kgo.DisableAutoCommit())
		require.NoError(t, clitest.NewClient(t, []string{r.kafka.addr}, opts...).PollFetches(t.Context()).Err())
	}
	clitest.NewClient(t, []string{r.kafka.addr}, kgo.ShareGroup("share"), kgo.ConsumeTopics("t"))
	r.kafka.await(func() bool {
		groups, _ := r.kafka.DescribeShareGroups(t.Context(), "share")
		return len(groups["share"].Members) > 0
	})
	r.Run(runOnce)
	const command = "import promote t --quiet-period 0"
	groups := []string{"committed", "classic", "consumer", "share"}
	for _, group := range groups {
		r.Fails(command+" --groups "+group, fmt.Sprintf("group %q: it has members on the source", group))
	}
	r.Run(command + " --exclude-groups " + strings.Join(groups, "|"))
}

// produceMany writes records one at a time from the given offset on, and returns the log that they form.
func produceMany(s side, from int) string {
	var log []string
	for i := from; i < from+30; i++ {
		s.produce("t", fmt.Sprint(i))
		log = append(log, fmt.Sprintf("%d:%[1]d", i))
	}
	return strings.Join(log, " ")
}

func TestTwoCopiersFollowTheSource(t *testing.T) {
	r := newRig(t)
	const run = "import run --interval 50ms --match t.* --exclude tmp"
	first, second := r.background(run), r.background(run)
	r.weir.requireLog("t", produceMany(r.kafka, 0))

	for _, topic := range []string{"tmp", "not", "t2"} {
		r.kafka.create(topic, 1, nil)
	}
	_, err := r.kafka.UpdatePartitions(t.Context(), 2, "t")
	require.NoError(t, err)
	_, err = r.kafka.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "retention.ms", Op: kadm.DeleteConfig}}, "t")
	require.NoError(t, err)
	r.kafka.trim("t", 30)
	r.weir.await(func() bool {
		starts, _ := r.weir.ListStartOffsets(t.Context(), "t")
		return len(starts["t"]) == 2 && starts["t"][0].Offset == 30 && r.weir.setting("t", "retention.ms") == "-1"
	})
	require.NoError(t, first())
	require.NoError(t, second())
	require.Regexp(t, `not +new.*\nt +importing.*\nt2 +importing.*\ntmp +new`, r.Run("import status"))
}

func TestDivergenceStopsOnlyItsTopic(t *testing.T) {
	r := newRig(t)
	for _, topic := range []string{"expired", "recreated", "deleted"} {
		r.kafka.create(topic, 1, nil)
		r.kafka.produce(topic, "a")
	}
	r.Run(runOnce)
	r.cli(t.Context(), startSide(t)).Fails(runOnce+" t", "but the source is cluster")
	r.kafka.produce("expired", "b c")
	r.kafka.trim("expired", 2)
	_, err := r.kafka.DeleteTopics(t.Context(), "recreated", "deleted")
	require.NoError(t, err)
	r.kafka.create("recreated", 1, nil)
	r.kafka.produce("t", "a")

	r.Fails(runOnce, "expired is stopped: the source deleted records before they were copied")
	r.Fails("import status", "recreated is stopped: the topic was deleted and created again")
	r.Fails(promote, "deleted: it is stopped: the source has deleted the topic")
	for _, topic := range []string{"expired", "recreated", "deleted", "t"} {
		r.weir.requireLog(topic, "0:a")
	}
	r.Fails(runOnce+" --skip-expired", "recreated is stopped")
	r.weir.requireLog("expired", "2:c")
	r.Run("import promote --force recreated")
	r.weir.produce("recreated", "b")
	r.weir.requireLog("recreated", "0:a 1:b")
}

func TestVerifyFindsMissingRecords(t *testing.T) {
	r := newRig(t)
	r.kafka.produce("t", "a b")
	r.Fails("import verify", "has not been imported")
	r.Run(runOnce)
	r.weir.trim("t", 1)
	r.Fails("import verify", "t/0 at offset 0: weir's log starts later")
}

func TestBackKeepsOffsets(t *testing.T) {
	r := newRig(t)
	r.kafka.produce("t", "a b")
	r.kafka.commit("stayed", "t", 2)
	r.Run(runOnce)
	r.kafka.commit("stayed", "t", 0)
	r.weir.commit("moved", "t", 1)
	r.Run(backOnce)
	require.EqualValues(t, 1, r.kafka.committed("moved", "t"))
	require.EqualValues(t, 0, r.kafka.committed("stayed", "t"), "weir has only an old copy")

	r.Run(promote + " --hold")
	require.True(t, r.status().Topics[0].Held)
	const back = "import back t --interval 50ms"
	first, second := r.background(back), r.background(back)
	log := "0:a 1:b " + produceMany(r.weir, 2)
	r.kafka.requireLog("t", log)
	require.NoError(t, first())
	require.NoError(t, second())
	r.forgetAnchors("t")
	r.weir.produce("t", "z")
	r.weir.commit("moved", "t", 33)
	r.Run(backOnce)
	r.kafka.requireLog("t", log+" 32:z")
	require.EqualValues(t, 33, r.kafka.end("t"))
	require.EqualValues(t, 33, r.kafka.committed("moved", "t"))

	r.Run("import back t --release")
	require.False(t, r.status().Topics[0].Held)
	r.weir.produce("t", "own")
	r.kafka.produce("t", "stray")
	r.Fails(backOnce, "stray write at offset 33")
}

func TestBackTranslatesPastGaps(t *testing.T) {
	r := newRig(t)
	r.kafka.produce("t", "a")
	r.Run(runOnce)
	r.Run(promote)
	r.weir.begin("t", "b")(kgo.TryCommit)
	r.weir.begin("t", "aborted")(kgo.TryAbort)
	r.weir.begin("t", "c d")(kgo.TryCommit)
	r.Fails(backOnce, "has a gap at offset 2")
	r.kafka.requireLog("t", "0:a 1:b")
	for _, prefix := range []string{"above the anchor", "below the anchor"} {
		want := []int64{0, 1, 2, 2, 2, 2, 3, 4, 4}
		for offset := range want {
			r.weir.commit(fmt.Sprint(prefix, offset), "t", int64(offset))
		}
		r.Run(backOnce + " --translate")
		for offset := range want {
			require.Equal(t, want[offset], r.kafka.committed(fmt.Sprint(prefix, offset), "t"), "%d, %s", offset, prefix)
		}
	}
	r.kafka.requireLog("t", "0:a 1:b 2:c 3:d")
	r.weir.commit("past the end", "t", 99)
	r.Fails(backOnce, `group "past the end" has offsets that were not copied`)
}

func TestMistakes(t *testing.T) {
	r := newRig(t)
	r.weir.create("t", 1, nil)
	for line, want := range map[string]string{
		"import plan":                 "already exists on weir",
		"import plan --match x":       "no topic is selected, of the",
		"import plan --match *":       "write a regular expression",
		runOnce + " typo":             "typo is stopped: the source has no such topic",
		"import promote":              "or pass --all",
		"import promote --force typo": `no imported topic "typo"`,
		"import run --timeout 1s":     "needs --once",
	} {
		r.Fails(line, want)
	}
	r.cli(t.Context(), r.weir).Fails("import run", "the same cluster")
	r.cli(t.Context(), side{addr: clitest.FreeAddr(t)}).Fails("import run", "is Kafka running there?")
	topics, err := r.kafka.ListTopics(t.Context())
	require.NoError(t, err)
	require.Equal(t, []string{"t"}, topics.Names())
}

// Other brokers than Apache Kafka 4 have settings and values that weir lacks.
func TestSettingsAreValidatedWithoutAChange(t *testing.T) {
	t.Parallel()
	s := startSide(t)
	s.create("old", 1, nil)
	weir := s.writer()
	for _, topic := range []string{"old", "new"} {
		for name, want := range map[string]bool{"retention.ms": true, "segment.bytes": false, "vendor.tier": false} {
			accepted, err := weir.Accepts(t.Context(), topic, kafkaio.Assignment{Name: name, Value: "1024"})
			require.NoError(t, err)
			require.Equal(t, want, accepted, "%s of %s", name, topic)
		}
	}
	require.Equal(t, "-1", s.setting("old", "retention.ms"))
	s.create("new", 1, nil)
}
