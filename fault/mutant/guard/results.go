package guard

import (
	"cmp"
	_ "embed"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// DirectivePrefix begins the comments that mark guards in the source.
const DirectivePrefix = "//guard:"

// IsDirective reports whether a line of source is such a comment.
func IsDirective(line string) bool {
	return strings.HasPrefix(strings.TrimSpace(line), DirectivePrefix)
}

// Class is a kind of guard.
type Class string

// The classes.
const (
	Ownership Class = "ownership"
	Sync      Class = "sync" // includes conditional writes
	Release   Class = "release"
)

// Classes lists the classes in the order of the tables.
var Classes = []Class{Ownership, Sync, Release}

// Outcome is what some seeds or tests showed about the removal of a guard. The zero value says that they have not run.
type Outcome struct {
	Ran    bool
	Passed int    // how many passed without the guard, although it acts in them
	Failed string // the one that noticed the removal, if any
}

const notRun = "-"

func (o Outcome) String() string {
	switch {
	case !o.Ran:
		return notRun
	case o.Failed != "":
		return "failed " + o.Failed
	}
	return "passed " + strconv.Itoa(o.Passed)
}

func parseOutcome(text string) (Outcome, error) {
	word, rest, _ := strings.Cut(text, " ")
	switch {
	case text == notRun:
		return Outcome{}, nil
	case word == "failed" && rest != "":
		return Outcome{Ran: true, Failed: rest}, nil
	case word == "passed":
		passed, err := strconv.Atoi(rest)
		return Outcome{Ran: true, Passed: passed}, err
	}
	return Outcome{}, fmt.Errorf("unknown outcome %q", text)
}

// Result is what is known about one guard.
type Result struct {
	Name                        string
	Class                       Class
	Seeds, OwnTests, OtherTests Outcome
	Stays                       string // why the guard stays although nothing may notice its removal
}

// NoticedBy returns the seed, or else the test, that fails without the guard. It is empty if none is known.
func (r Result) NoticedBy() string {
	return cmp.Or(r.Seeds.Failed, r.OwnTests.Failed, r.OtherTests.Failed)
}

// Verdict sums up a Result.
type Verdict int

// The verdicts.
const (
	BySeed     Verdict = iota
	OnlyByTest         // seeds have run, and missed it
	ByTest             // seeds have not run
	Explained          // nothing noticed, and the source says why the guard stays
	NeverActs          // it acts in no seed and no test
	Survived
	Unfinished // nothing has noticed so far
	verdicts
)

var verdictNames = [verdicts]string{
	BySeed: "Noticed by a seed", OnlyByTest: "Only by a test", ByTest: "By a test, seeds not run",
	Explained: "Unnoticed, stays for a stated reason", NeverActs: "Never acts", Survived: "Survived",
	Unfinished: "Not yet run in full",
}

func (v Verdict) String() string { return verdictNames[v] }

// Verdict sums up the result.
func (r Result) Verdict() Verdict {
	switch {
	case r.Seeds.Failed != "":
		return BySeed
	case r.NoticedBy() != "" && r.Seeds.Ran:
		return OnlyByTest
	case r.NoticedBy() != "":
		return ByTest
	case !r.Seeds.Ran || !r.OwnTests.Ran || !r.OtherTests.Ran:
		return Unfinished
	case r.Stays != "":
		return Explained
	case r.Seeds.Passed+r.OwnTests.Passed+r.OtherTests.Passed == 0:
		return NeverActs
	}
	return Survived
}

const header = "# guard\tclass\tseeds\tits package's tests\tother tests\twhy it stays\n"

// Format returns the text of results.txt.
func Format(results []Result) string {
	text := []byte(header)
	for _, r := range results {
		text = fmt.Appendf(text, "%s\t%s\t%v\t%v\t%v\t%s\n",
			r.Name, r.Class, r.Seeds, r.OwnTests, r.OtherTests, cmp.Or(r.Stays, notRun))
	}
	return string(text)
}

// Parse is the inverse of Format.
func Parse(text string) (results []Result, _ error) {
	for line := range strings.Lines(strings.TrimPrefix(text, header)) {
		r, err := parseLine(strings.TrimSuffix(line, "\n"))
		if err != nil {
			return nil, fmt.Errorf("the guard result %q: %w", line, err)
		}
		results = append(results, r)
	}
	return results, nil
}

func parseLine(line string) (r Result, err error) {
	fields := strings.Split(line, "\t")
	if len(fields) != 6 || !slices.Contains(Classes, Class(fields[1])) {
		return r, fmt.Errorf("want six fields, the second being one of %v", Classes)
	}
	r = Result{Name: fields[0], Class: Class(fields[1])}
	for i, outcome := range []*Outcome{&r.Seeds, &r.OwnTests, &r.OtherTests} {
		*outcome, err = parseOutcome(fields[2+i])
		if err != nil {
			return r, err
		}
	}
	if fields[5] != notRun {
		r.Stays = fields[5]
	}
	return r, nil
}

//go:embed results.txt
var recorded string

// Recorded returns the results that are checked in.
func Recorded() ([]Result, error) { return Parse(recorded) }

// Table counts guards by verdict and class.
type Table struct {
	Classes []Class
	Rows    []Row // the total first, then the verdicts that some guard has
}

// Row has one count for each class of its table, and their sum.
type Row struct {
	Name   string
	Counts []int
	Sum    int
}

// Tally counts the results.
func Tally(results []Result) Table {
	count := func(name string, includes func(Result) bool) Row {
		row := Row{Name: name, Counts: make([]int, len(Classes))}
		for _, r := range results {
			if includes(r) {
				row.Counts[slices.Index(Classes, r.Class)]++
				row.Sum++
			}
		}
		return row
	}
	table := Table{Classes: Classes, Rows: []Row{count("Listed", func(Result) bool { return true })}}
	for v := range verdicts {
		row := count(v.String(), func(r Result) bool { return r.Verdict() == v })
		// The rows that the table is read for appear even if they are empty.
		if row.Sum > 0 || v == BySeed || v == OnlyByTest || v == Survived {
			table.Rows = append(table.Rows, row)
		}
	}
	return table
}
