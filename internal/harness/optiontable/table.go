package optiontable

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var updateOptionTables = flag.Bool("update-option-tables", false, "rewrite the tables of docs/reference/*-options.md")

// Row says what weir does with some options of a protocol. A scenario makes each kind of request without
// optional fields, and is repeated with one option at a time.
type Row struct {
	Verdict string
	Trials  []Trial
	Note    string // for the manual
}

// Trial is an option as "place.name=value", and what the scenario's responses show only with it.
// It is an alias, so that go vet accepts tables of trials without field names.
type Trial = struct{ Given, Shows string }

const (
	Honoured = "Honoured"
	Refused  = "Refused"
	Harmless = "Harmless"
)

func Honours(note string, trials []Trial) Row {
	return Row{Honoured, trials, note}
}

func Refuses(note string, trials []Trial) Row {
	return Row{Refused, trials, note}
}

// Disregards takes options, separated by spaces, that must change no response.
func Disregards(note, options string) Row {
	return Row{Harmless, Named(options), note}
}

func Named(options string) (trials []Trial) {
	for given := range strings.FieldsSeq(options) {
		trials = append(trials, Trial{Given: given})
	}
	return trials
}

// Given is zero in the scenario without options.
type Given struct{ Place, Name, Value string }

func parse(o Trial) (given Given) {
	var path string
	path, given.Value, _ = strings.Cut(o.Given, "=")
	given.Place, given.Name, _ = strings.Cut(path, ".")
	return given
}

var optionSlot = regexp.MustCompile(`@\w+@`)

// Fill puts text into a template's slot @place@, and empties the other slots.
func (o Given) Fill(template, text string) string {
	return optionSlot.ReplaceAllString(strings.ReplaceAll(template, "@"+o.Place+"@", text), "")
}

// Transcript collects the responses of a scenario, one on each line.
type Transcript struct {
	strings.Builder
	Sent bool // a request has carried the option
}

func (s *Transcript) Note(step string, response ...any) {
	s.WriteString(step + " " + strings.ReplaceAll(fmt.Sprintln(response...), "\n", "") + "\n")
}

// Try returns the responses without options. Each run gets a new name for its topics, queues and groups.
func Try(t testing.TB, rows []Row, scenario func(name string, o Given) *Transcript) string {
	runs := 0
	run := func(o Given) string {
		runs++
		name := fmt.Sprintf("run%03d", runs)
		s := scenario(name, o)
		assert.True(t, s.Sent || o == Given{}, "no request has a place for %v", o)
		return strings.ReplaceAll(s.String(), name, "NAME")
	}
	plain := run(Given{})
	for _, row := range rows {
		for _, trial := range row.Trials {
			o := parse(trial)
			got := run(o)
			if row.Verdict == Harmless { // a property may still travel with its message
				assert.Equal(t, plain, strings.ReplaceAll(got, o.Name+"="+o.Value+";", ""), trial.Given)
				continue
			}
			assert.Regexp(t, "(?m)"+trial.Shows, got, trial.Given)
			assert.NotRegexp(t, "(?m)"+trial.Shows, plain, "without "+trial.Given)
		}
	}
	return plain
}

func Names(rows ...Row) (names []string) {
	seen := map[string]bool{}
	for _, row := range rows {
		for _, trial := range row.Trials {
			if name, _, _ := strings.Cut(trial.Given, "="); !seen[name] {
				seen[name] = true
				names = append(names, name)
			}
		}
	}
	return names
}

// AssertDocumented compares rows with the table that follows a marker in a page of docs/reference.
func AssertDocumented(t *testing.T, page, marker string, rows []Row) {
	var lines []string
	for _, row := range rows {
		lines = append(lines, line(Names(row), row.Verdict, row.Note))
	}
	assertTable(t, page, marker, lines)
}

// Checked is a row whose options a function tries with a client of type C.
type Checked[C any] struct {
	Names   string // separated by a comma and a space
	Verdict string
	Note    string // for the manual
	Check   func(C)
}

// AssertChecked is AssertDocumented for Checked rows. It also has a subtest for each row, in which withClient must
// start a broker and call the row's check.
func AssertChecked[C any](t *testing.T, page, marker string, rows []Checked[C], withClient func(*testing.T, func(C))) {
	var lines []string
	for _, row := range rows {
		t.Run(row.Names, func(t *testing.T) { withClient(t, row.Check) })
		lines = append(lines, line(strings.Split(row.Names, ", "), row.Verdict, row.Note))
	}
	assertTable(t, page, marker, lines)
}

func line(names []string, verdict, note string) string {
	return "| `" + strings.Join(names, "`, `") + "` | " + verdict + " | " + note + " |\n"
}

// moduleRoot searches upwards from the folder of the running test.
func moduleRoot(t *testing.T) string {
	dir, err := os.Getwd()
	require.NoError(t, err)
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
		require.NotEqual(t, dir, filepath.Dir(dir), "the test does not run inside the module")
		dir = filepath.Dir(dir)
	}
}

func assertTable(t *testing.T, page, marker string, lines []string) {
	table := "\n| Options | weir | Notes |\n| --- | --- | --- |\n" + strings.Join(lines, "")
	path := filepath.Join(moduleRoot(t), "docs", "reference", page)
	begin := "<!-- generated: " + marker + " -->\n"
	const end = "\n<!-- end -->"
	doc, err := os.ReadFile(path)
	assert.NoError(t, err)
	before, rest, _ := strings.Cut(string(doc), begin)
	documented, after, found := strings.Cut(rest, end)
	if found && *updateOptionTables {
		assert.NoError(t, os.WriteFile(path, []byte(before+begin+table+end+after), 0o644))
		return
	}
	assert.Equal(t, table, documented, "run this test with -update-option-tables")
}
