package migrate

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier"
)

// row is a row of a table.
type row []string

func (r row) Cells() []string { return r }

// page collects the sections of a command's text output.
type page struct{ sections []string }

func (p *page) table(header string, rows []row) {
	if len(rows) > 0 {
		var text strings.Builder
		_ = cli.PrintTable(&text, header, rows) // a Builder does not fail
		p.sections = append(p.sections, text.String())
	}
}

func (p *page) lines(lines ...string) {
	if len(lines) > 0 {
		p.sections = append(p.sections, strings.Join(lines, "\n")+"\n")
	}
}

func (p *page) print(w io.Writer) error {
	_, err := io.WriteString(w, strings.Join(p.sections, "\n"))
	return err
}

// notifier returns a function that prints a line to standard error, from any goroutine.
func notifier(cmd *cobra.Command) func(string) {
	var mu sync.Mutex
	return func(line string) {
		mu.Lock()
		defer mu.Unlock()
		_, _ = fmt.Fprintln(cli.EscapingWriter{Writer: cmd.ErrOrStderr()}, line)
	}
}

// repeatTime is how often a running copy prints a line that has not changed.
const repeatTime = time.Minute

// reporter returns a function that prints each status of a running copy: as a line of JSON, or as those of its lines
// that are new. A failure to print does not end the copy.
func reporter[S copier.Status | copier.BackStatus](cmd *cobra.Command, describe func(S) []string) func(S) {
	if wanted, _ := cmd.Flags().GetBool("json"); wanted {
		return func(status S) { _ = json.NewEncoder(cmd.OutOrStdout()).Encode(status) }
	}
	var previous []string
	var repeated time.Time
	return func(status S) {
		now := time.Now()
		if now.Sub(repeated) > repeatTime {
			previous = nil
			repeated = now
		}
		lines := describe(status)
		for _, line := range lines {
			if !slices.Contains(previous, line) {
				_, _ = fmt.Fprintln(cmd.OutOrStdout(), now.Format(time.TimeOnly), line)
			}
		}
		previous = lines
	}
}

func prefixed(prefix string, lines []string) []string {
	result := make([]string, len(lines))
	for i, line := range lines {
		result[i] = prefix + line
	}
	return result
}

// failure returns an error with a heading and the findings, or nil if there are none.
func failure(heading string, findings []string) error {
	if len(findings) == 0 {
		return nil
	}
	return fmt.Errorf("%s:\n  %s", heading, strings.Join(findings, "\n  "))
}

func formatBytes(n float64) string { return cli.FormatGiB(n / (1 << 30)) }

// formatSeconds rounds an estimate to one unit.
func formatSeconds(seconds *float64) string {
	const minute, hour, day = 60, 3600, 86400
	switch {
	case seconds == nil:
		return "-"
	case *seconds < 2*minute:
		return fmt.Sprintf("%.0f s", *seconds)
	case *seconds < 2*hour:
		return fmt.Sprintf("%.0f min", *seconds/minute)
	case *seconds < 2*day:
		return fmt.Sprintf("%.0f h", *seconds/hour)
	}
	return fmt.Sprintf("%.0f days", *seconds/day)
}

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

// tally counts equal states, as in "2 copied, 1 moved".
func tally[S ~string](states []S) string {
	counts := map[S]int{}
	for _, state := range states {
		counts[state]++
	}
	var parts []string
	for _, state := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%d %s", counts[state], state))
	}
	return cmp.Or(strings.Join(parts, ", "), "none")
}

// groupSummary returns the end of a progress line.
func groupSummary(groups []copier.GroupStatus) string {
	if len(groups) == 0 {
		return ""
	}
	var states []copier.GroupState
	for _, g := range groups {
		states = append(states, g.State)
	}
	return "; groups: " + tally(states)
}
