package timeline

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const ms = time.Millisecond

// chartIn decodes the chart of a page as the browser does.
func chartIn(t *testing.T, page string) *Chart {
	match := regexp.MustCompile(`data-chart="([^"]*)"`).FindStringSubmatch(page)
	require.NotNil(t, match)
	packed, err := base64.StdEncoding.DecodeString(match[1])
	require.NoError(t, err)
	reader, err := gzip.NewReader(bytes.NewReader(packed))
	require.NoError(t, err)
	chart := &Chart{}
	require.NoError(t, json.NewDecoder(reader).Decode(chart))
	return chart
}

func stepTexts(c *Chart) (texts []string) {
	for _, s := range c.Steps {
		texts = append(texts, s.Text)
	}
	return texts
}

func TestUsersTextStaysText(t *testing.T) {
	const hostile = `"></script></pre><img src=x onerror=alert(1)>%s`
	chart := &Chart{Clock: hostile, Record: hostile}
	chart.Lane(Clients, hostile).Add(Item{Style: Note, Text: hostile, Records: []string{hostile}, Role: Involved})
	chart.Explain(Discovery{Text: hostile})
	page := string((&Page{
		Title: hostile, Facts: []string{hostile}, Outcome: hostile, Replay: hostile, Limits: []string{hostile}, Chart: chart,
		Failure: &Failure{
			Headline: hostile, Findings: []string{hostile}, Reporter: hostile, Message: hostile, Details: hostile + "\xff",
			Rules: []Rule{{hostile, hostile, hostile, hostile}}, Picture: hostile,
		},
	}).Render())
	require.NotContains(t, page, "<img")
	require.NotContains(t, page, "\xff")
	require.Equal(t, 1, strings.Count(page, "</script>"))
	require.Contains(t, page, "<h1>&#34;&gt;&lt;/script&gt;&lt;/pre&gt;&lt;img src=x onerror=alert(1)&gt;%s</h1>")
	require.Equal(t, hostile, chartIn(t, page).Lanes[0].Items[0].Text)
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
	chart := &Chart{Whole: Period{To: items * ms}}
	lane := chart.Lane(Clients, "client")
	for i := range items {
		lane.Add(Item{From: time.Duration(i) * ms, Style: Note, Text: noise(rng, textLimit)})
	}
	lane.Items[0].Role = Involved
	chart.Explain(Discovery{At: items * ms})
	failure := &Failure{Message: strings.Repeat("<", SizeLimit), Picture: noise(rng, 2*pictureLimit)}
	page := string((&Page{Chart: chart, Failure: failure}).Render())

	require.LessOrEqual(t, len(page), SizeLimit)
	kept := chartIn(t, page).Lanes[0].Items
	require.Contains(t, page, fmt.Sprintf("leaves out %d of its %d items", items-len(kept), items))
	require.Contains(t, page, "picture is left out")
	require.Greater(t, len(kept), items/3)
	require.Equal(t, Involved, kept[0].Role)
	require.Equal(t, (items-1)*ms, kept[len(kept)-1].From)
}

func TestAGapNeedsAWaitingProducer(t *testing.T) {
	for name, c := range map[string]struct {
		sends, acks []time.Duration
		gaps        []Period
	}{
		"prompt":         {[]time.Duration{0, 20 * ms}, []time.Duration{10 * ms, 30 * ms}, nil},
		"idle":           {[]time.Duration{0, 5000 * ms}, []time.Duration{10 * ms, 5010 * ms}, nil},
		"retried":        {[]time.Duration{100 * ms, 2900 * ms}, []time.Duration{3000 * ms}, []Period{{100 * ms, 3000 * ms}}},
		"never answered": {[]time.Duration{0, 50 * ms}, []time.Duration{10 * ms}, []Period{{50 * ms, 9000 * ms}}},
	} {
		lane := &Lane{}
		for _, at := range c.acks {
			lane.Add(Item{From: at, Style: Ack})
		}
		lane.AddGaps(c.sends, 9000*ms)
		var gaps []Period
		for _, item := range lane.Items[len(c.acks):] {
			gaps = append(gaps, Period{item.From, item.To})
		}
		require.Equal(t, c.gaps, gaps, name)
	}
}

func TestStepsAreTheRecordsJourneyAndWhatIsNearIt(t *testing.T) {
	chart := &Chart{}
	add := func(group Group, at time.Duration, style Style, role Role, text string, records ...string) {
		chart.Lane(group, "lane").Add(Item{From: at, Style: style, Role: role, Text: text, Records: records})
	}
	add(Clients, 10_000*ms, Succeeded, Unrelated, "send", "a", "b")
	add(Clients, 10_001*ms, Succeeded, Unrelated, "another send", "c")
	add(Clients, 10_100*ms, Read, Unrelated, "first read", "a")
	add(Clients, 10_200*ms, Read, Unrelated, "second read", "a")
	add(Clients, 10_300*ms, Read, Unrelated, "last read", "a")
	add(Faults, 9_000*ms, Fault, Context, "early fault")
	add(Faults, 10_050*ms, Fault, Context, "near fault")
	add(Nodes, 9_000*ms, Death, Context, "death")
	add(Nodes, 59_000*ms, Death, Context, "late death")
	chart.InvolveRecord("a")
	chart.Explain(Discovery{At: 60_000 * ms, Text: "verdict", IsAfterwards: true})

	require.Equal(t, []string{"death", "send", "near fault", "first read", "last read", "verdict"}, stepTexts(chart))
	require.Less(t, chart.Focus.From, 10_000*ms)
	require.InDelta(t, 10.4, chart.Focus.To.Seconds(), 0.1)
}

func TestLanesAreInTheOrderOfGroupsAndNumbers(t *testing.T) {
	chart := &Chart{}
	chart.Lane(Store, "objects")
	chart.Lane(Clients, "client 10")
	chart.Lane(Clients, "client 9")
	var names []string
	for _, lane := range chartIn(t, chart.Figure()).Lanes {
		names = append(names, lane.Name)
	}
	require.Equal(t, []string{"client 9", "client 10", "objects"}, names)
}

func TestWriteTempNamesTheFileOrTheError(t *testing.T) {
	dir := t.TempDir()
	page := &Page{Title: "Test/../" + strings.Repeat("x", 300), Chart: &Chart{}}
	t.Setenv("TMPDIR", dir)
	_, path, _ := strings.Cut(page.WriteTemp(), "browser: ")
	require.Equal(t, dir, filepath.Dir(path))
	written, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, page.Render(), written)

	t.Setenv("TMPDIR", filepath.Join(dir, "missing"))
	require.Contains(t, page.WriteTemp(), "Set TMPDIR")
}
