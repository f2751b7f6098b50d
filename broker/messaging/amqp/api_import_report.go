package amqp

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
)

const (
	// problemsMax bounds the problems that a refused import lists. A partial import lists all that it leaves out.
	problemsMax = 1000
	// lineBytes is the memory of a line of a report, besides its text.
	lineBytes = 64
)

// importReport is what an import tells its user.
type importReport struct {
	Problems []string
	Notes    []string
	Commands []string // create users, without rights
	// CommandsToReview create ACLs that may allow more or less than the permissions that they stand for.
	CommandsToReview []string

	bytes int
}

// position identifies a definition in the body.
type position struct {
	section string
	index   int
}

// partlyError is a problem with some settings of a definition. A partial import applies the others.
type partlyError struct{ error }

func (e partlyError) Unwrap() error { return e.error }

func isPrintable(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsGraphic(r) })
}

func (p *importPlan) addLine(list *[]string, line string) {
	p.charge(int64(lineBytes + len(line)))
	p.report.bytes += lineBytes + len(line)
	*list = append(*list, line)
}

// note records why a definition cannot be honoured.
func (p *importPlan) note(at position, name string, err error) {
	if apiErrorOf(err).status == statusUnavailable {
		p.failure = err
		return
	}
	if _, partly := err.(partlyError); !partly {
		p.leftOut[at] = true
	}
	if !p.stopped() {
		problem := fmt.Sprintf("%.40s[%d] %.260q: %.600s", at.section, at.index, name, refusal(err).Reason)
		p.addLine(&p.report.Problems, problem)
	}
}

// stopped reports whether checking further definitions is pointless.
func (p *importPlan) stopped() bool {
	return p.failure != nil || !p.partial && len(p.report.Problems) >= problemsMax
}

// remark records something that the user should know about a definition that is imported.
func (p *importPlan) remark(text string) {
	if !slices.Contains(p.report.Notes, text) {
		p.addLine(&p.report.Notes, text)
	}
}

// suggest adds shell commands to a list, unless one has control characters, which no quoting hides from a terminal.
func (p *importPlan) suggest(list *[]string, commands []string) {
	if !p.partial || !isPrintable(strings.Join(commands, "")) {
		return
	}
	for _, command := range commands {
		p.addLine(list, command)
	}
}

func (r *importReport) refusal() error {
	count := fmt.Sprint(len(r.Problems))
	if len(r.Problems) == problemsMax {
		count += " or more"
	}
	return &apiError{status: statusBadRequest, Kind: "bad_request", Problems: r.Problems, Reason: fmt.Sprintf(
		"nothing was imported; %s of the definitions cannot be honoured; add ?partial=true to import the rest "+
			"and list what is left out. The first is %s", count, r.Problems[0])}
}

func (r *importReport) response() object {
	return object{
		"left_out": listOf(r.Problems), "notes": listOf(r.Notes), "commands": listOf(r.Commands),
		"commands_to_review": listOf(r.CommandsToReview),
	}
}
