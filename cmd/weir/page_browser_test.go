//go:build integration

package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/cmd/weir/internal/clitest"
	"github.com/weirmq/weir/internal/harness/launch"
	"github.com/weirmq/weir/sim/cluster"
	"github.com/weirmq/weir/sim/run"
	"github.com/weirmq/weir/sim/run/report"
	"github.com/weirmq/weir/sim/timeline"
	"github.com/weirmq/weir/sim/workload"
)

// pageTab is a browser's tab with a page that was opened from a file.
type pageTab struct {
	t       *testing.T
	browser *launch.Chromium
}

func openPage(t *testing.T, path string) pageTab {
	browser, err := launch.StartChromium(t.TempDir())
	require.NoError(t, err)
	t.Cleanup(browser.Close)
	require.NoError(t, browser.Navigate("file://"+path))
	tab := pageTab{t, browser}
	tab.await(`document.querySelector('.lanes path') !== null`)
	return tab
}

func evaluate[T string | bool | float64](tab pageTab, script string) (value T) {
	tab.t.Helper()
	text, err := tab.browser.Evaluate(script)
	require.NoError(tab.t, err)
	require.NoError(tab.t, json.Unmarshal(text, &value), script)
	return value
}

func (tab pageTab) await(condition string) {
	tab.t.Helper()
	require.EventuallyWithT(tab.t, func(t *assert.CollectT) {
		value, err := tab.browser.Evaluate(condition)
		require.NoError(t, err)
		require.Equal(t, "true", string(value))
	}, time.Minute, 100*time.Millisecond, condition)
}

func (tab pageTab) do(script string) {
	tab.t.Helper()
	evaluate[bool](tab, "{"+script+"}; true")
}

func (tab pageTab) text(selector string) string {
	tab.t.Helper()
	return evaluate[string](tab, fmt.Sprintf(`document.querySelector(%q).textContent`, selector))
}

func (tab pageTab) press(label string) {
	tab.t.Helper()
	tab.do(fmt.Sprintf(`[...document.querySelectorAll('button')].find((b) => b.textContent === %q).click()`, label))
}

// period returns the seconds that the chart shows.
func (tab pageTab) period() (from, length float64) {
	const figure = `document.querySelector('.timeline').dataset`
	from = evaluate[float64](tab, figure+".from / 1e9")
	return from, evaluate[float64](tab, figure+".to / 1e9") - from
}

// clickFirst clicks the leftmost item of a style in a lane, after a drag by some pixels.
func (tab pageTab) clickFirst(lane, style string, drag int) {
	tab.t.Helper()
	tab.do(fmt.Sprintf(`
		const lane = [...document.querySelectorAll('.lane')].find((l) => l.querySelector('.name').textContent === %q);
		const box = lane.querySelector('.is-%s').getBoundingClientRect();
		const send = (type, x) => lane.dispatchEvent(
			new PointerEvent(type, { bubbles: true, clientX: box.left + x, clientY: box.top + box.height / 2 }));
		send('pointerdown', 0);
		send('pointermove', %[3]d);
		send('pointerup', %[3]d);`, lane, style, drag))
}

// requireBothSchemes wants another background in each colour scheme, and takes the screenshots if those are wanted.
func (tab pageTab) requireBothSchemes(name string) {
	var backgrounds []string
	for _, scheme := range []string{"light", "dark"} {
		tab.do(fmt.Sprintf(`document.documentElement.style.colorScheme = %q`, scheme))
		backgrounds = append(backgrounds, evaluate[string](tab, `getComputedStyle(document.body).backgroundColor`))
		if *screenshotDir != "" {
			require.NoError(tab.t, tab.browser.Screenshot(filepath.Join(*screenshotDir, name+"-"+scheme+".png")))
		}
	}
	require.NotEqual(tab.t, backgrounds[0], backgrounds[1])
}

func savePage(t *testing.T, world run.Func, seed uint64) string {
	dir := t.TempDir()
	run.Seed(world, run.SeedOptions{Seed: seed, Keep: func(r *workload.Result, lives []run.Life) {
		require.NoError(t, run.Save(dir, r, lives))
	}})
	return filepath.Join(dir, run.PageFile)
}

func TestClusterPageInChromium(t *testing.T) {
	path := savePage(t, cluster.Run, 1)
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.LessOrEqual(t, info.Size(), int64(timeline.SizeLimit))
	tab := openPage(t, path)
	for _, want := range []string{"orders/0", "client 1", " WAL", "records pending upload", "objects"} {
		require.Contains(t, tab.text(".lanes"), want)
	}
	require.Regexp(t, "^Partitions,Nodes and their WALs,Faults,", tab.texts(".lanes .heading"))
	require.Contains(t, tab.text("figcaption"), "P1.crasha machine dies at an I/O call")
	tab.requireBothSchemes("cluster")

	_, whole := tab.period()
	tab.clickFirst("orders/0", "ack", 0)
	journey := tab.text(".inspector")
	require.Regexp(t, `(?s)Record c\d+#\d+.* sends .* durable in .* acknowledges .* uploads object`, journey)
	require.Contains(t, journey, " reads ")
	require.GreaterOrEqual(t, evaluate[float64](tab, `document.querySelectorAll('.journey circle').length`), 5.0)
	tab.press("Zoom in")
	before, half := tab.period()
	require.InDelta(t, whole/2, half, 0.001)
	tab.clickFirst("orders/0", "leader", -100)
	after, _ := tab.period()
	require.Greater(t, after, before, "a drag to the left shows later times")
	tab.press("Zoom to it")
	tab.requireBothSchemes("record")
	require.Zero(t, evaluate[float64](tab, `performance.getEntriesByType('resource').length`))
}

// crashChart has a minute in which n1 crashes at 40 s, a partition that is written to only before, and two faults.
func crashChart() *timeline.Chart {
	const crash = 40 * time.Second
	chart := &timeline.Chart{Clock: "simulated time", Whole: timeline.Period{To: time.Minute}}
	chart.Lane(timeline.Partitions, "early/0").Add(timeline.Item{From: time.Second, Style: timeline.Ack})
	chart.Lane(timeline.Partitions, "orders/0").Add(timeline.Item{From: crash, To: 42 * time.Second, Style: timeline.Gap})
	chart.Lane(timeline.Nodes, "n1").Add(timeline.Item{From: crash, Style: timeline.Death, Text: "n1 goes down"})
	for _, code := range []string{"D1.torn-write", "D8.no-space"} {
		lane := chart.Lane(timeline.Faults, code)
		lane.IsMinor = true
		lane.Summary = "disks"
		lane.Add(timeline.Item{From: crash, Style: timeline.Fault})
	}
	return chart
}

func openChart(t *testing.T, chart *timeline.Chart) pageTab {
	path := filepath.Join(t.TempDir(), "page.html")
	require.NoError(t, os.WriteFile(path, (&timeline.Page{Chart: chart}).Render(), 0o644))
	return openPage(t, path)
}

// texts joins the texts of all elements that match with commas.
func (tab pageTab) texts(selector string) string {
	tab.t.Helper()
	const script = `[...document.querySelectorAll(%q)].map((e) => e.textContent).join()`
	return evaluate[string](tab, fmt.Sprintf(script, selector))
}

// place returns a side of an element's box, such as its left.
func (tab pageTab) place(selector, side string) float64 {
	tab.t.Helper()
	return evaluate[float64](tab, fmt.Sprintf(`document.querySelector(%q).getBoundingClientRect().%s`, selector, side))
}

func TestZoomingInOnACrashInChromium(t *testing.T) {
	const crash = ".lanes .is-death"
	tab := openChart(t, crashChart())
	x, y := tab.place(crash, "left"), tab.place(crash, "top")
	require.NoError(t, tab.browser.DoubleClick(x+1, y+5))
	_, length := tab.period()
	require.InDelta(t, 15, length, 0.001)
	require.InDelta(t, x, tab.place(crash, "left"), 1, "the crash stays under the pointer")
	require.InDelta(t, y, tab.place(crash, "top"), 1, "although the lane above it is now empty")

	tab.press("Zoom in")
	from, length := tab.period()
	require.InDelta(t, 40, from+length/2, 0.001, "the chosen item is in the middle")
}

func TestSearchingAPageInChromium(t *testing.T) {
	tab := openChart(t, crashChart())
	for _, c := range []struct{ search, title string }{
		{"nothing", "No item"}, {"gap", ": 1"}, {"faults", ": 2"}, {"no-space", ": 1"}, {"Crash N1", ": 1"},
	} {
		tab.do(fmt.Sprintf(`const input = document.querySelector('input[type=search]');
			input.value = %q;
			input.form.requestSubmit();`, c.search))
		require.Contains(t, tab.text(".inspector .title"), c.title, c.search)
	}
	tab.press("40.000000 s")
	from, length := tab.period()
	require.Equal(t, []float64{38, 4}, []float64{from, length})
}

func TestTheFirstScreenOfAPageInChromium(t *testing.T) {
	chart := crashChart()
	for _, style := range []timeline.Style{
		timeline.Succeeded, timeline.Failed, timeline.Unknown, timeline.Read, timeline.Note, timeline.Leader,
		timeline.Leaderless, timeline.Running, timeline.Event, timeline.Write, timeline.Pending, timeline.Upload,
		timeline.Commit, timeline.Delete,
	} {
		chart.Lane(timeline.Clients, "client").Add(timeline.Item{Style: style})
	}
	tab := openChart(t, chart)
	require.Equal(t, "early/0,orders/0,n1,disks,client", tab.texts(".lanes .name"))
	require.Less(t, tab.place(".key", "bottom"), tab.place(".lanes", "top"))
	colours := strings.Split(evaluate[string](tab,
		`[...document.querySelectorAll('.key i')].map((i) => getComputedStyle(i).backgroundColor).join(';')`), ";")
	slices.Sort(colours)
	require.Len(t, slices.Compact(colours), 18, "each style has a colour of its own")
	tab.do(`document.querySelector('input[type=checkbox]').click()`)
	require.Equal(t, "early/0,orders/0,n1,D1.torn-write,D8.no-space,client", tab.texts(".lanes .name"))

	tab.do(`document.body.style.width = '360px'`)
	tab.await(`document.querySelector('.axis .tick').textContent === 'time'`)
	require.Equal(t, "0 s,20 s,40 s,60 s", tab.texts(".axis .tick.centered"))
}

func TestFailurePageInChromium(t *testing.T) {
	tab := openPage(t, savePage(t, run.WithCanary(workload.Run), 1))
	require.NotEmpty(t, tab.text("h1"))
	require.Contains(t, tab.text("aside"), "docs/internals/protocol.md")
	require.Equal(t, "weir sim run --seed 1", tab.text(".replay"))
	require.True(t, evaluate[bool](tab, `document.querySelector('.journey circle') !== null`))
	tab.requireBothSchemes("failure")
	_, focus := tab.period()
	tab.press("Whole run")
	_, whole := tab.period()
	require.Less(t, focus, whole)
	tab.do(`document.querySelector('.steps .failure button').click()`)
	require.True(t, evaluate[bool](tab, `document.querySelector('.lanes .violation') !== null`))

	tab.do(`document.querySelector('iframe').scrollIntoView()`)
	tab.await(`document.querySelector('iframe').srcdoc.includes('Illegal')`)
	if *screenshotDir != "" {
		tab.await(`new Promise((done) => setTimeout(() => done(true), 2000))`) // it scrolls to its error smoothly
	}
	tab.requireBothSchemes("porcupine")
}

func TestUsersTextOnAPageInChromium(t *testing.T) {
	const name = clitest.HostileName
	chart := &timeline.Chart{Clock: name, Whole: timeline.Period{To: time.Second}}
	lane := chart.Lane(timeline.Clients, "client")
	lane.Add(timeline.Item{
		To: time.Second, Style: timeline.Fault, Label: name, Text: name, Records: []string{name}, Role: timeline.Involved,
	})
	chart.Lane(timeline.Faults, name).About = name
	chart.Explain(timeline.Discovery{At: time.Second, Text: name})
	page := timeline.Page{Title: name, Chart: chart, Failure: &timeline.Failure{Headline: name, Message: name}}
	path := filepath.Join(t.TempDir(), "page.html")
	require.NoError(t, os.WriteFile(path, page.Render(), 0o644))

	tab := openPage(t, path)
	tab.clickFirst("client", "fault", 0)
	for _, selector := range []string{"h1", ".steps", ".tip", ".inspector", "figcaption", ".followed"} {
		require.Contains(t, tab.text(selector), name, selector)
	}
	require.Zero(t, evaluate[float64](tab, `document.querySelectorAll('body img, body script').length`))
}

func TestReportTimelineInChromium(t *testing.T) {
	loss, err := run.FindSpotLoss()
	require.NoError(t, err)
	file, err := os.Create(filepath.Join(t.TempDir(), "report.html"))
	require.NoError(t, err)
	require.NoError(t, report.Write(file, &report.Evidence{SpotLoss: loss}))
	require.NoError(t, file.Close())

	tab := openPage(t, file.Name())
	require.Contains(t, tab.text(".lanes"), loss.Node)
	require.EqualValues(t, len(loss.Events), evaluate[float64](tab, `document.querySelectorAll('.axis .marker').length`))
	if *screenshotDir != "" {
		tab.do(`document.querySelector('#spot-loss').scrollIntoView()`)
		require.NoError(t, tab.browser.Screenshot(filepath.Join(*screenshotDir, "report.png")))
	}
}
