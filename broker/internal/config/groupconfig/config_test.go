package groupconfig

import (
	"math"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/controller/metadata"
)

func set(name, value string) []topicconfig.Change {
	return []topicconfig.Change{{Name: name, Value: value}}
}

func TestValues(t *testing.T) {
	aged := func(age time.Duration) Config { return Config{Reset: ByDuration, ResetAge: age} }
	for setting, want := range map[string]Config{
		consumerSession + "= +6000":                 {ConsumerSession: 6 * time.Second},
		consumerHeartbeat + "=10":                   {ConsumerHeartbeat: 10 * time.Millisecond},
		shareSession + "=7000":                      {ShareSession: 7 * time.Second},
		shareHeartbeat + "=2000":                    {ShareHeartbeat: 2 * time.Second},
		recordLock + "=1000":                        {RecordLock: time.Second},
		deliveryLimit + "=2":                        {DeliveryLimit: 2},
		maxRecordLocks + "=100":                     {MaxRecordLocks: 100},
		isolationLevel + "=read_committed":          {ReadCommitted: true},
		renewEnable + "=FALSE":                      {RenewDisabled: true},
		offsetReset + "=latest":                     {},
		offsetReset + "=earliest":                   {Reset: Earliest},
		offsetReset + "=by_duration:PT0S":           aged(0),
		offsetReset + "=by_duration:p2d":            aged(48 * time.Hour),
		offsetReset + "=by_duration:P1DT2H3M4,5S":   aged(26*time.Hour + 3*time.Minute + 4500*time.Millisecond),
		offsetReset + "=by_duration:P999999999999D": aged(math.MaxInt64),
	} {
		o, err := Apply(nil, nil, set(cut(setting)))
		require.NoError(t, err, setting)
		require.Equal(t, want, resolve(o), setting)
	}
}

func cut(setting string) (name, value string) {
	name, value, _ = strings.Cut(setting, "=")
	return name, value
}

func TestInvalidValues(t *testing.T) {
	for setting, want := range map[string]string{
		"retention.ms=1":                          "unknown group setting",
		recordLock + "=999":                       "an integer from 1000",
		consumerSession + "=5000":                 "must be greater than consumer.heartbeat.interval.ms (5000)",
		consumerHeartbeat + "=20000":              "consumer.session.timeout.ms (20000) must be greater",
		shareHeartbeat + "=45000":                 "share.session.timeout.ms (45000) must be greater",
		"errors.deadletterqueue.topic.name=t":     "not supported",
		"streams.assignor.name=range":             "sticky",
		"streams.session.timeout.ms=5000":         "must be greater",
		"streams.rack.aware.assignment.tags=\xff": "UTF-8",
		"streams.rack.aware.assignment.tags=a, a": "distinct",
	} {
		_, err := Apply(nil, topicconfig.Overrides{{Key: consumerSession, Value: "20000"}}, set(cut(setting)))
		require.ErrorContains(t, err, want)
	}
	for _, age := range []string{"", "P", "PT", "P1DT", "-PT1S", "PT-1S", "P1M", "1h", "PT1ſ"} {
		_, err := Apply(nil, nil, set(offsetReset, "by_duration:"+age))
		require.ErrorContains(t, err, "expected earliest, latest or by_duration", age)
	}
}

func TestStandbysAreCapped(t *testing.T) {
	_, valid := clustersettings.Table[clustersettings.StreamsStandbys].ParseText("9")
	require.False(t, valid)
	for given, want := range map[int64]int{3: 3, 1000: clustersettings.MaxStandbys} {
		values := clustersettings.Defaults()
		values[clustersettings.StreamsStandbys] = given // as a value that was stored without the cap
		require.Equal(t, want, Streams(metadata.NewState(), "g", clustersettings.Derive(values, nil)).Standbys)
	}
}

func TestEverySettingIsDocumented(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/use/groups.md")
	require.NoError(t, err)
	for _, s := range Settings {
		require.True(t, strings.HasPrefix(s.Name, "streams.") || strings.Contains(string(page), "`"+s.Name+"`"), s.Name)
	}
}

// FuzzApply checks that a stored value is accepted again unchanged, and never yields a negative age.
func FuzzApply(f *testing.F) {
	f.Add(uint8(6), "by_duration:P1DT1.5S")
	f.Fuzz(func(t *testing.T, setting uint8, value string) {
		name := Settings[int(setting)%len(Settings)].Name
		if first, err := Apply(nil, nil, set(name, value)); err == nil {
			second, err := Apply(nil, nil, set(name, first[0].Value))
			require.NoError(t, err)
			require.Equal(t, first, second)
			require.GreaterOrEqual(t, resolve(first).ResetAge, time.Duration(0))
		}
	})
}
