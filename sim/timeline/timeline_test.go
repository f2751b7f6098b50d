package timeline_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/sim/timeline"
	"github.com/weirmq/weir/sim/timeline/pagetest"
)

const ms = time.Millisecond

func stepTexts(c *timeline.Chart) (texts []string) {
	for _, s := range c.Steps {
		texts = append(texts, s.Text)
	}
	return texts
}

func TestUsersTextStaysText(t *testing.T) {
	const hostile = `"></script></pre><img src=x onerror=alert(1)>%s`
	chart := &timeline.Chart{Clock: hostile, Record: hostile}
	chart.Lane(timeline.Clients, hostile).Add(timeline.Item{
		Style: timeline.Note, Text: hostile, Records: []string{hostile}, Role: timeline.Involved,
	})
	chart.Explain(timeline.Discovery{Text: hostile})
	page := string((&timeline.Page{
		Title: hostile, Facts: []string{hostile}, Outcome: hostile, Replay: hostile, Limits: []string{hostile}, Chart: chart,
		Failure: &timeline.Failure{
			Headline: hostile, Findings: []string{hostile}, Reporter: hostile, Message: hostile, Details: hostile + "\xff",
			Rules: []timeline.Rule{{Name: hostile, Title: hostile, Text: hostile, Source: hostile}}, Picture: hostile,
		},
	}).Render())
	require.NotContains(t, page, "<img")
	require.NotContains(t, page, "\xff")
	require.Equal(t, 1, strings.Count(page, "</script>"))
	require.Contains(t, page, "<h1>&#34;&gt;&lt;/script&gt;&lt;/pre&gt;&lt;img src=x onerror=alert(1)&gt;%s</h1>")
	require.Equal(t, hostile, pagetest.Chart(t, page).Lanes[0].Items[0].Text)
}

func noise(rng *rand.Rand, bytes int) string {
	text := make([]byte, bytes)
	for i := range text {
		text[i] = byte('#' + rng.IntN(24))
	}
	return string(text)
}

func TestALargePageKeepsWhatIsNearTheFailureAndSaysSo(t *testing.T) {
	const items = 9_000
	rng := rand.New(rand.NewPCG(1, 1))
	chart := &timeline.Chart{Whole: timeline.Period{To: items * ms}}
	lane := chart.Lane(timeline.Clients, "client")
	for i := range items {
		lane.Add(timeline.Item{From: time.Duration(i) * ms, Style: timeline.Note, Text: noise(rng, 1000)})
	}
	lane.Items[0].Role = timeline.Involved
	chart.Explain(timeline.Discovery{At: items * ms})
	message := strings.Repeat("<", timeline.SizeLimit)
	failure := &timeline.Failure{Message: message, Picture: noise(rng, timeline.SizeLimit/2)}
	page := string((&timeline.Page{Chart: chart, Failure: failure}).Render())

	require.LessOrEqual(t, len(page), timeline.SizeLimit)
	kept := pagetest.Chart(t, page).Lanes[0].Items
	require.Contains(t, page, fmt.Sprintf("leaves out %d of its %d items", items-len(kept), items))
	require.Contains(t, page, "picture is left out")
	require.Greater(t, len(kept), items/3)
	require.Equal(t, timeline.Involved, kept[0].Role)
	require.Equal(t, (items-1)*ms, kept[len(kept)-1].From)
}

func TestAGapNeedsAWaitingProducer(t *testing.T) {
	type times = []time.Duration
	for name, c := range map[string]struct {
		waits []times
		acks  times
		gaps  []times
	}{
		"prompt":          {[]times{{0, 10 * ms}, {20 * ms, 30 * ms}}, times{10 * ms, 30 * ms}, nil},
		"idle":            {[]times{{0, 10 * ms}, {5000 * ms, 5010 * ms}}, times{10 * ms, 5010 * ms}, nil},
		"refused at once": {[]times{{0, 10 * ms}, {7000 * ms, 7010 * ms}}, times{7010 * ms}, nil},
		"overlapping":     {[]times{{300 * ms, 700 * ms}, {0, 400 * ms}}, times{700 * ms}, []times{{0, 700 * ms}}},
		"overtaken": {
			[]times{{0, 2000 * ms}, {10 * ms, 20 * ms}}, times{20 * ms, 2000 * ms}, []times{{20 * ms, 2000 * ms}},
		},
		"given up": {[]times{{50 * ms, 900 * ms}}, times{9000 * ms}, []times{{50 * ms, 900 * ms}}},
	} {
		var waits []timeline.Period
		for _, w := range c.waits {
			waits = append(waits, timeline.Period{From: w[0], To: w[1]})
		}
		lane := &timeline.Lane{}
		for _, at := range c.acks {
			lane.Add(timeline.Item{From: at, Style: timeline.Ack})
		}
		lane.AddGaps(waits)
		var gaps []times
		for _, item := range lane.Items[len(c.acks):] {
			gaps = append(gaps, times{item.From, item.To})
		}
		require.Equal(t, c.gaps, gaps, name)
	}
}

func TestStepsAreTheRecordsJourneyAndWhatIsNearIt(t *testing.T) {
	chart := &timeline.Chart{}
	add := func(group timeline.Group, at time.Duration, style timeline.Style, role timeline.Role,
		text string, records ...string) {
		chart.Lane(group, "lane").Add(timeline.Item{From: at, Style: style, Role: role, Text: text, Records: records})
	}
	add(timeline.Clients, 10_000*ms, timeline.Succeeded, timeline.Unrelated, "send", "a", "b")
	add(timeline.Clients, 10_001*ms, timeline.Succeeded, timeline.Unrelated, "another send", "c")
	add(timeline.Clients, 10_100*ms, timeline.Read, timeline.Unrelated, "first read", "a")
	add(timeline.Clients, 10_200*ms, timeline.Read, timeline.Unrelated, "second read", "a")
	add(timeline.Clients, 10_300*ms, timeline.Read, timeline.Unrelated, "last read", "a")
	add(timeline.Faults, 9_000*ms, timeline.Fault, timeline.Context, "early fault")
	add(timeline.Faults, 10_050*ms, timeline.Fault, timeline.Context, "near fault")
	add(timeline.Nodes, 9_000*ms, timeline.Death, timeline.Context, "death")
	add(timeline.Nodes, 59_000*ms, timeline.Death, timeline.Context, "late death")
	chart.InvolveRecord("a")
	chart.Explain(timeline.Discovery{At: 60_000 * ms, Text: "verdict", IsAfterwards: true})

	require.Equal(t, []string{"death", "send", "near fault", "first read", "last read", "verdict"}, stepTexts(chart))
	require.Less(t, chart.Focus.From, 10_000*ms)
	require.InDelta(t, 10.4, chart.Focus.To.Seconds(), 0.1)
}

func TestAFailureWithoutStepsShowsTheWholeRun(t *testing.T) {
	chart := &timeline.Chart{Whole: timeline.Period{To: time.Minute}}
	chart.Explain(timeline.Discovery{At: time.Minute, Text: "verdict"})
	require.Equal(t, chart.Whole, *chart.Focus)
}

func TestLanesAreInTheOrderOfGroupsAndNumbers(t *testing.T) {
	chart := &timeline.Chart{}
	chart.Lane(timeline.Store, "objects")
	chart.Lane(timeline.Clients, "client 10")
	chart.Lane(timeline.Clients, "client 9")
	var names []string
	for _, lane := range pagetest.Chart(t, chart.Figure()).Lanes {
		names = append(names, lane.Name)
	}
	require.Equal(t, []string{"client 9", "client 10", "objects"}, names)
}

func TestWriteTempNamesTheFileOrTheError(t *testing.T) {
	dir := t.TempDir()
	page := &timeline.Page{Title: "Test/../" + strings.Repeat("x", 300), Chart: &timeline.Chart{}}
	t.Setenv("TMPDIR", dir)
	_, path, _ := strings.Cut(page.WriteTemp(), "browser: ")
	require.Equal(t, dir, filepath.Dir(path))
	written, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, page.Render(), written)

	t.Setenv("TMPDIR", filepath.Join(dir, "missing"))
	require.Contains(t, page.WriteTemp(), "Set TMPDIR")
}
