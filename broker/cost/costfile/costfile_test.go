package costfile

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/internal/config/yamlfile"
)

const (
	workloadHead  = "topics: 2\npartitionsPerTopic: 16\nmessageSize: 1024\nsubscriptionsPerTopic: 3\n"
	fixedWorkload = workloadHead + "producerRate: 50000\n"
	pricesText    = `currency: USD
on-demand-per-hour: 0.126
spot-per-hour: 0.04
network-mib-per-second: 93
volume-per-gib-month: 0.08
storage-per-gib-month: 0.023
put-per-1000: 0.005
get-per-1000: 0.0004
delete-per-1000: 0.001
cross-zone-per-gib: 0.02
`
)

func TestPricesParse(t *testing.T) {
	got, err := ParsePrices("p.yaml", []byte(pricesText))
	require.NoError(t, err)
	require.Equal(t, cost.Prices{
		Name: "p.yaml", Currency: "USD", MonthHours: 730, OnDemand: 0.126, Spot: 0.04, Network: 93 << 20, Volume: 0.08,
		Controller: 0.126, Storage: 0.023, Put: 0.005, Get: 0.0004, Delete: 0.001, CrossZone: 0.02,
	}, got)
	require.Contains(t, CNYPrices().Note, "unverified")

	got, err = ParsePrices("p.yaml", []byte(pricesText+"controller-per-hour: 0"))
	require.NoError(t, err)
	require.Zero(t, got.Controller)
	_, err = ParsePrices("p.yaml", []byte(pricesText+"controler-per-hour: 0.01"))
	require.ErrorContains(t, err, `p.yaml:11: unknown key "controler-per-hour"`)
}

func TestAFileGoesBeforeABuiltInTableOfItsName(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"cny", "usd"} {
		p, err := LoadPrices(name)
		require.NoError(t, err)
		require.Equal(t, strings.ToUpper(name), p.Currency)
		require.LessOrEqual(t, p.Controller, p.OnDemand/8)
	}
	require.NoError(t, os.WriteFile("cny", []byte(pricesText), 0o600))
	p, err := LoadPrices("cny")
	require.NoError(t, err)
	require.Equal(t, "USD", p.Currency)
}

func TestEquivalentSpellingsGiveOneWorkload(t *testing.T) {
	want := cost.Workload{
		Name: "w.yaml", Topics: 2, PartitionsPerTopic: 16, MessageSize: 1024, Subscriptions: 3,
		Rates: []cost.RatePoint{{Messages: 50000}},
	}
	wide := []byte{0xff, 0xfe}
	for _, u := range utf16.Encode([]rune(fixedWorkload)) {
		wide = append(wide, byte(u), byte(u>>8))
	}
	for name, text := range map[string]string{
		"plain":            fixedWorkload,
		"BOM and CRLF":     "\ufeff" + strings.ReplaceAll(fixedWorkload, "\n", "\r\n"),
		"UTF-16":           string(wide),
		"document markers": "---\n" + fixedWorkload + "---\n",
		"quoted":           workloadHead + `producerRate: "50000"`,
		"exponent":         workloadHead + "producerRate: 5e4",
		"underscore":       workloadHead + "producerRate: 50_000",
		"leading zero":     workloadHead + "producerRate: 050000",
		"alias":            workloadHead + "testDurationMinutes: &n 50000\nproducerRate: *n",
		"list of one":      workloadHead + "producerRate: 0\nproducerRateList: [[00, 00, 50000]]",
		"padded":           workloadHead + `producerRate: " +50__000 "`,
		"merge key":        "<<: [{producerRate: 50000, topics: 9}, {producerRate: 1}]\n" + workloadHead,
		"replaced rate":    workloadHead + "producerRate: unused\nproducerRateList: [[0, 50000]]",
		"empty optionals":  fixedWorkload + "producerRateList:\ntestDurationMinutes:\nname:",
		"JSON": `{"topics": 2, "partitionsPerTopic": 16, "messageSize": 1024, "subscriptionsPerTopic": 3,
			"producerRate": 50000}`,
		"benchmark keys": fixedWorkload + `keyDistributor: "NO_KEY"
payloadFile: payload/1k.data
useRandomizedPayloads: true
randomBytesRatio: 0.5
randomizedPayloadPoolSize: 1000
consumerBacklogSizeGB: 100
backlogDrainRatio: 1.0
warmupDurationMinutes: 1
testDurationMinutes: 15`,
	} {
		got, err := ParseWorkload("w.yaml", []byte(text))
		require.NoError(t, err, name)
		require.Equal(t, want, got, name)
	}
}

func TestRateListIsSortedAndOverridesTheFixedRate(t *testing.T) {
	got, err := ParseWorkload("w.yaml", []byte(fixedWorkload+"producerRateList: [[16, 0, 7], [08, 09, 0], [010, 0, 1]]"))
	require.NoError(t, err)
	require.Equal(t, []cost.RatePoint{
		{At: 8*time.Hour + 9*time.Minute}, {At: 10 * time.Hour, Messages: 1}, {At: 16 * time.Hour, Messages: 7},
	}, got.Rates)
}

func TestRateListsOfTheBenchmarkBecomeADay(t *testing.T) {
	for list, want := range map[string]map[time.Duration]float64{ // the rate at each hour
		"[[0, 0, 0], [24, 0, 240]]":  {0: 0, 12: 120, 23: 230, 24: 0},
		"[[12, 0, 0], [24, 0, 120]]": {0: 120, 6: 60, 12: 0, 18: 60},
		"[[60, 10], [180, 30]]":      {0: 10, 1: 10, 2: 20, 3: 30, 23: 30, 24: 10},
		"[[0, 0], [2880, 480]]":      {0: 0, 12: 120, 23: 230},
		"[[2000, 7], [3000, 9]]":     {0: 7, 23: 7},
		"[[2000, 7]]":                {0: 7, 23: 7},
	} {
		w, err := ParseWorkload("w.yaml", []byte(workloadHead+"producerRateList: "+list))
		require.NoError(t, err, list)
		for hour, rate := range want {
			require.InDelta(t, rate, w.Rate(hour*time.Hour), 1e-6, "%s at %d:00", list, hour)
		}
	}
}

func TestTheNameOfAWorkloadIsPrintable(t *testing.T) {
	w, err := ParseWorkload("w.yaml", []byte(fixedWorkload+`name: "\e[2J"`))
	require.NoError(t, err)
	require.Equal(t, "[2J", w.Name)
}

// aliasBomb returns keys that would expand to 10^30 values; the last has the anchor a30.
func aliasBomb() string {
	text := "a0: &a0 [x]\n"
	for i := 1; i <= 30; i++ {
		text += fmt.Sprintf("a%d: &a%d [%s]\n", i, i, strings.Repeat(fmt.Sprintf("*a%d,", i-1), 10))
	}
	return text
}

func TestBadWorkloadsNameFileLineAndKey(t *testing.T) {
	list := workloadHead + "producerRateList:\n  - [1, 0, 5]\n  - "
	for _, c := range []struct{ text, want string }{
		{"", "w.yaml: empty"},
		{"- 1", "w.yaml:1: expected a workload"},
		{fixedWorkload + "producerRatelist: []", `w.yaml:6: unknown key "producerRatelist"`},
		{fixedWorkload + "---\n" + fixedWorkload, "w.yaml:6: a second YAML document"},
		{fixedWorkload + "name: a: b", "w.yaml:6: invalid YAML"},
		{fixedWorkload + "name: caf\xe9\n", "w.yaml:6: invalid YAML: save the file as UTF-8"},
		{"```yaml\n" + fixedWorkload, "remove the Markdown fence on line 1"},
		{strings.ReplaceAll(fixedWorkload, " ", "\u00a0"), "line 1 has a non-breaking space"},
		{fixedWorkload + "name: a\x00", "w.yaml:6: invalid YAML"},
		{fixedWorkload + "name: *absent", "w.yaml:6: invalid YAML"},
		{workloadHead + "producerRate: 50.000", `w.yaml:5: producerRate: "50.000" is ambiguous; write 50000`},
		{strings.Replace(fixedWorkload, "1024", "4.000", 1), `w.yaml:3: messageSize: "4.000" is ambiguous`},
		{fixedWorkload + strings.Repeat("#", yamlfile.BytesMax), "w.yaml: larger than the limit of 1 MiB"},
		{fixedWorkload + "name: " + strings.Repeat("[", 100_000), "w.yaml:6: invalid YAML"},
		{aliasBomb() + workloadHead + "producerRateList: *a30", `w.yaml:1: unknown key "a0"`},
		{workloadHead + "producerRateList: &a [*a, *a, *a]", "w.yaml:5: producerRateList entry 1, hour: expected"},
		{workloadHead + "producerrate: 1", `w.yaml:5: unknown key "producerrate"`},
		{"&a {<<: *a}", "w.yaml: topics: required key is missing"},
		{fixedWorkload + "<<: 5", "w.yaml:6: <<: expected a mapping"},
		{fixedWorkload + "randomBytesRatio: .nan", "w.yaml:6: randomBytesRatio: expected a number from 0 to 1"},
		{fixedWorkload + "producerRateList: [[1, 2], [1, 2, 3]]", "entry 2: expected [minute, messages per second]"},
		{fixedWorkload + "producerRateList: [[1, 2], [1, 3]]", "entry 2: minute 1 already has a rate"},
		{fixedWorkload + "topics: 2", "w.yaml:6: topics: already set on line 1"},
		{fixedWorkload + "name: [a]", "w.yaml:6: name: expected text"},
		{fixedWorkload + "useRandomizedPayloads: 7", "w.yaml:6: useRandomizedPayloads: expected true or false"},
		{fixedWorkload + "testDurationMinutes: -1", "w.yaml:6: testDurationMinutes: expected a number from 0"},
		{strings.Replace(fixedWorkload, "1024", "4KiB", 1), "w.yaml:3: messageSize: expected a whole number"},
		{strings.Replace(fixedWorkload, "16", "1.5", 1), "w.yaml:2: partitionsPerTopic: expected a whole number"},
		{strings.Replace(fixedWorkload, "2", "0", 1), "w.yaml:1: topics: expected a whole number from 1"},
		{fixedWorkload[len("topics: 2\n"):], "w.yaml: topics: required key is missing"},
		{workloadHead, "w.yaml: producerRate: required key is missing"},
		{workloadHead + "producerRate:", "w.yaml:5: producerRate: expected a number from 0 to 10000000000, found no value"},
		{workloadHead + "producerRate: 0", "w.yaml: producerRate: 0 means as fast as possible"},
		{workloadHead + "producerRate: 50,000", "no unit or thousands separator"},
		{workloadHead + "producerRate: 9e9", "w.yaml: 9000000000 messages of 1024 bytes per second exceed"},
		{workloadHead + "producerRateList: []", "w.yaml:5: producerRateList: expected a list"},
		{list + "[25, 0, 5]", "w.yaml:7: producerRateList entry 2, hour: expected a whole number from 0 to 24"},
		{list + "[24, 1, 5]", "w.yaml:7: producerRateList entry 2: 24:01 is after 24:00"},
		{list + "[2, 60, 5]", "w.yaml:7: producerRateList entry 2, minute: expected a whole number from 0 to 59"},
		{list + "[2, 0, -5]", "w.yaml:7: producerRateList entry 2, rate: expected a number from 0"},
		{list + "[2, 0, 20,480]", "w.yaml:7: producerRateList entry 2: expected [hour, minute, messages per second]"},
		{list + "[1, 0, 6]", "w.yaml:7: producerRateList entry 2: 01:00 already has a rate on line 6"},
	} {
		_, err := ParseWorkload("w.yaml", []byte(c.text))
		require.ErrorContains(t, err, c.want)
		require.Less(t, len(err.Error()), 2500)
	}
}

func TestEveryPriceKeyIsRequiredAndChecked(t *testing.T) {
	lines := strings.SplitAfter(strings.TrimSuffix(pricesText, "\n"), "\n")
	for i, line := range lines {
		key, _, _ := strings.Cut(line, ":")
		_, err := ParsePrices("p.yaml", []byte(strings.Replace(pricesText, line, "", 1)))
		require.EqualError(t, err, "p.yaml: "+key+": required key is missing")
		for _, bad := range []string{
			"", "-1", ".nan", "NaN ?", ".inf", "1e999", "1e10", "1e-300", "0x10", "0,5", "$1", "true", "[1]", "{a: 1}",
		} {
			_, err := ParsePrices("p.yaml", []byte(strings.Replace(pricesText, line, key+": "+bad+"\n", 1)))
			require.ErrorContains(t, err, fmt.Sprintf("p.yaml:%d: %s: ", i+1, key), bad)
			require.NotContains(t, err.Error(), "\n", "one mistake gives one error")
		}
	}
	_, err := ParsePrices("p.yaml", []byte(strings.Replace(pricesText, "0.04", "0.4", 1)))
	require.EqualError(t, err, "p.yaml:3: spot-per-hour: 0.4 is above on-demand-per-hour (0.126)")
}

func TestLoadRefusesWhatItCannotRead(t *testing.T) {
	dir := t.TempDir()
	_, err := LoadPrices(filepath.Join(dir, "absent.yaml"))
	require.ErrorIs(t, err, os.ErrNotExist)
	_, err = LoadWorkload(dir)
	require.ErrorContains(t, err, dir)
	large := filepath.Join(dir, "large.yaml")
	require.NoError(t, os.WriteFile(large, []byte(fixedWorkload+strings.Repeat("\n", 2*yamlfile.BytesMax)), 0o600))
	_, err = LoadWorkload(large)
	require.ErrorContains(t, err, "larger than the limit")
}

// requirePriced checks that accepted input gives a finite bill without negative items.
func requirePriced(t *testing.T, p cost.Prices, u cost.Usage) {
	for _, method := range []cost.Method{cost.FinalBytes, cost.Integral} {
		c := p.Compare(u, cost.DefaultKafka(), method)
		_, err := json.Marshal(c) // it refuses NaN and infinity
		require.NoError(t, err)
		_, err = json.Marshal(p.Baselines(u, cost.DefaultKafka(), method))
		require.NoError(t, err)
		for _, line := range append(c.Weir.Lines(), c.Kafka.Lines()...) {
			require.GreaterOrEqual(t, line.Amount, 0.0, line.Name)
		}
	}
}

func FuzzParsePrices(f *testing.F) {
	f.Add([]byte(pricesText))
	f.Add([]byte(CNYPricesYAML))
	usage := cost.Estimate(ReferenceWorkload(), cost.DefaultDeployment(), 100<<20).Usage
	f.Fuzz(func(t *testing.T, data []byte) {
		p, err := ParsePrices("p.yaml", data)
		if err != nil {
			require.True(t, strings.HasPrefix(err.Error(), "p.yaml:"), err)
			return
		}
		requirePriced(t, p, usage)
	})
}

func FuzzParseWorkload(f *testing.F) {
	f.Add([]byte(fixedWorkload))
	f.Add([]byte(workloadHead + "producerRateList: [[0, 0, 1e-300], &a [23, 59, 1e9]]"))
	f.Add([]byte("<<: {producerRateList: [[5, 1], [1500, 9]]}\n" + workloadHead))
	f.Add(referenceYAML)
	prices := CNYPrices()
	f.Fuzz(func(t *testing.T, data []byte) {
		w, err := ParseWorkload("w.yaml", data)
		if err != nil {
			require.True(t, strings.HasPrefix(err.Error(), "w.yaml:"), err)
			return
		}
		requirePriced(t, prices, cost.Estimate(w, cost.DefaultDeployment(), prices.Network).Usage)
	})
}
