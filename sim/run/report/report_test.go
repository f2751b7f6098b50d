package report_test

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/sim/run/report"
	"github.com/weirmq/weir/sim/timeline"
)

var update = flag.Bool("update", false, "write the golden report again")

func render(t *testing.T, dir, docs string) string {
	t.Helper()
	e, err := report.Load(dir, docs)
	require.NoError(t, err)
	var out bytes.Buffer
	require.NoError(t, report.Write(&out, e))
	return out.String()
}

func TestASmallReport(t *testing.T) {
	whole := render(t, "testdata/evidence", "testdata/docs")
	// The renderer has tests of its own, and the bytes of compressed data depend on the version of Go.
	got := strings.Replace(whole, timeline.Assets(), "", 1)
	got = regexp.MustCompile(`(data-chart|data-page)="[^"]*"`).ReplaceAllString(got, "$1")
	got = guardsSection.ReplaceAllString(got, "") // it changes with every guard
	golden := filepath.Join("testdata", "report.html")
	if *update {
		require.NoError(t, os.WriteFile(golden, []byte(got), 0o644))
	}
	want, err := os.ReadFile(golden)
	require.NoError(t, err)
	require.True(t, string(want) == got, "the report differs; if this is meant: go test ./sim/run/report -update")
	require.True(t, whole == render(t, "testdata/evidence", "testdata/docs"), "equal evidence, equal bytes")
}

func TestWithoutEvidenceTheReportSaysHowToGetIt(t *testing.T) {
	got := render(t, t.TempDir(), t.TempDir())
	require.Contains(t, got, "No standalone sweep was run.")
	require.Contains(t, got, "weir sim report collect")
	require.Regexp(t, "make evidence.*all mutants.*protocol models, fuzzing", got)
	require.Contains(t, got, "docs/guarantees.md was not found")
}

// A number in the report is read, never written into its text.
func TestTheTemplateHasNoNumberOfItsOwn(t *testing.T) {
	for _, file := range []string{"report.html.tmpl", "report.md.tmpl", "jepsen.html.tmpl"} {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		plain := regexp.MustCompile(`(?s)\{\{.*?\}\}|<[^>]*>`).ReplaceAllString(string(text), " ")
		require.False(t, strings.ContainsFunc(plain, unicode.IsDigit), "a digit stands in the text of %s", file)
	}
}

func TestTheReportAsksTheNetworkForNothing(t *testing.T) {
	got := render(t, "testdata/evidence", "testdata/docs")
	got = strings.Replace(got, "createElementNS('http://www.w3.org/2000/svg'", "", 1) // a name, which nothing fetches
	for _, outside := range []string{"http://", "https://", "src=\"", "@import", "url("} {
		require.NotContains(t, got, outside)
	}
}

func TestWhatClientsWroteCannotBreakThePage(t *testing.T) {
	got := render(t, "testdata/evidence", "testdata/docs")
	require.NotContains(t, got, "<script>alert")
	require.Contains(t, got, "&lt;script&gt;alert")
}

func TestBrokenEvidenceIsAnErrorThatNamesTheFile(t *testing.T) {
	for _, file := range []string{"sweep.json", "mutants.json", "fuzz.jsonl", "seeds.jsonl", "spot-loss.json"} {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, file), []byte("{\"seeds\": ["), 0o644))
		_, err := report.Load(dir, "testdata/docs")
		require.ErrorContains(t, err, file)
	}
}

// The report finds sections by heading, so renaming one in the docs must not drop it silently.
func TestReportIncludesRepositoryDocs(t *testing.T) {
	got := render(t, t.TempDir(), "../../../docs")
	require.NotContains(t, got, ".md was not found")
	for _, want := range []string{
		"<b>AckedDurable.</b>", "<summary>Assumptions</summary>", "<h3>How an acknowledged record can be lost</h3>",
		"ordering between partitions", "<summary>Known gaps in the tests</summary>",
	} {
		require.Contains(t, got, want)
	}
}
