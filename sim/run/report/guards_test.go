package report_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/fault/mutant/guard"
	"github.com/weirmq/weir/sim/run/report"
)

var guardsSection = regexp.MustCompile(`(?s)<details id="guards">.*?</details>`)

func TestBothReportsHaveTheTableOfGuards(t *testing.T) {
	results, err := guard.Recorded()
	require.NoError(t, err)
	e, err := report.Load("testdata/evidence", "testdata/docs")
	require.NoError(t, err)
	var markdown strings.Builder
	require.NoError(t, report.WriteMarkdown(&markdown, e))
	html := guardsSection.FindString(render(t, "testdata/evidence", "testdata/docs"))
	for _, row := range guard.Tally(results).Rows {
		wantMarkdown, wantHTML := "| "+row.Name+" |", "<td>"+row.Name+"</td>"
		for _, count := range append(row.Counts, row.Sum) {
			wantMarkdown += fmt.Sprintf(" %d |", count)
			wantHTML += fmt.Sprintf(`<td class="n">%d</td>`, count)
		}
		require.Contains(t, markdown.String(), wantMarkdown)
		require.Contains(t, html, wantHTML)
	}
}
