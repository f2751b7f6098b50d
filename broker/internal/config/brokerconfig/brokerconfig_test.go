package brokerconfig

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/config/groupconfig"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/controller/clustersettings"
)

func set(settings string) (changes []topicconfig.Change) {
	for s := range strings.FieldsSeq(settings) {
		name, value, _ := strings.Cut(s, "=")
		changes = append(changes, topicconfig.Change{Name: name, Value: value})
	}
	return changes
}

func TestTopicsAndGroupsAgreeWithTheTableOnTypesAndDefaults(t *testing.T) {
	require.Len(t, slices.CompactFunc(slices.Clone(Settings), func(a, b topicconfig.Setting) bool {
		return a.Name == b.Name
	}), len(Settings))
	for _, s := range slices.Concat(topicconfig.Settings, groupconfig.Settings) {
		if i := slices.IndexFunc(Settings, func(b topicconfig.Setting) bool { return b.Name == s.Synonym }); i >= 0 {
			require.Equal(t, s.Default, Settings[i].Default, s.Name)
			require.Equal(t, s.Type, Settings[i].Type, s.Name)
		}
	}
}

func TestEverySettingWithoutAFlagIsDocumented(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/reference/kafka-options.md")
	require.NoError(t, err)
	names := slices.Clone(tuning)
	for _, a := range clustersettings.Aliases {
		names = append(names, a.Name)
	}
	for _, name := range names {
		require.True(t, strings.Contains(string(page), "`"+name+"`"), name)
	}
}

func TestInvalidSettings(t *testing.T) {
	for settings, want := range map[string]string{
		"retention.ms=1":                          "not a broker setting",
		"log.retention.ms=0":                      "from 1 to 9223372036854775807, or -1 for unlimited",
		"log.retention.hours=9999999999999999":    "from 1 to 2562047788015",
		"offsets.retention.minutes=0":             "from 1 to 52560000",
		"transaction.max.timeout.ms=-1":           "from 1 to 2147483647",
		"transaction.max.timeout.ms=1h":           "from 1 to 2147483647",
		"message.max.bytes=2147483648":            "from 0 to 2147483647",
		"max.connections=0":                       "from 4 to",
		"auto.create.topics.enable=1":             "true or false",
		"log.cleanup.policy=compact,":             "compact and delete",
		"log.cleaner.min.cleanable.ratio=NaN":     "from 0 to 1",
		"compression.type=rar":                    "one of producer",
		"group.share.heartbeat.interval.ms=45000": "(45000) must be below group.share.session.timeout.ms (45000)",

		"log.cleaner.min.compaction.lag.ms=2 log.cleaner.max.compaction.lag.ms=1": "must not exceed",
	} {
		_, err := Apply(nil, new(clustersettings.Defaults()), set(settings))
		require.ErrorContains(t, err, want, settings)
	}
}

func TestPairsAreCheckedOverTheFlags(t *testing.T) {
	flags := clustersettings.Defaults()
	both, err := Apply(nil, &flags, set("group.min.session.timeout.ms=2 group.max.session.timeout.ms=3"))
	require.NoError(t, err)
	_, err = Apply(both, &flags, []topicconfig.Change{{Op: topicconfig.Delete, Name: "group.min.session.timeout.ms"}})
	require.ErrorContains(t, err, "(6000) must not exceed group.max.session.timeout.ms (3)")
	_, err = Apply(both[:1], &flags, set("num.partitions=2"))
	require.NoError(t, err, "a conflict that was there before blocks nothing else")
}

func TestAListStartsFromItsFlag(t *testing.T) {
	flags := clustersettings.Defaults()
	flags[clustersettings.CleanupPolicy], _ = clustersettings.Table[clustersettings.CleanupPolicy].ParseText("compact")
	change := topicconfig.Change{Op: topicconfig.Append, Name: "log.cleanup.policy", Value: "delete"}
	got, err := Apply(nil, &flags, []topicconfig.Change{change})
	require.NoError(t, err)
	require.Equal(t, "compact,delete", got[0].Value)
}

// FuzzApply checks that whatever brokers accept is a valid default for topics.
func FuzzApply(f *testing.F) {
	for i := range Settings {
		f.Add(uint8(i), Settings[i].Default)
		f.Add(uint8(i), "-7")
		f.Add(uint8(i), " +01")
	}
	f.Fuzz(func(t *testing.T, setting uint8, value string) {
		flags := clustersettings.Defaults()
		name := Settings[int(setting)%len(Settings)].Name
		dynamic, _ := Apply(nil, &flags, []topicconfig.Change{{Name: name, Value: value}})
		for _, c := range topicconfig.ServerDefaults(clustersettings.Derive(flags, dynamic)) {
			_, err := topicconfig.Overrides{}.Apply([]topicconfig.Change{{Name: c.Key, Value: c.Value}})
			require.NoError(t, err)
		}
	})
}
