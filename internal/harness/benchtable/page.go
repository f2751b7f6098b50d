package benchtable

import (
	"fmt"
	"strings"
)

const (
	beginMarker = "<!-- begin: make figures -->"
	endMarker   = "<!-- end: make figures -->"
)

// Markdown returns the table and its notes.
func (p *Part) Markdown() string {
	text := "A cell has the median of its runs and their range, or the figure of a single run.\n\n"
	if p.Commit != "" {
		text = fmt.Sprintf("Every row is from commit `%s` on one machine: %s.\n", p.Commit, p.Hardware) + text
	}
	text += Header() + Lines(p.Rows)
	if len(p.Notes) > 0 {
		text += "\n- " + strings.Join(p.Notes, "\n- ") + "\n"
	}
	return text
}

// Splice returns a page with Markdown in place of what was between its markers.
func (p *Part) Splice(page string) (string, error) {
	before, rest, _ := strings.Cut(page, beginMarker)
	_, after, found := strings.Cut(rest, endMarker)
	if !found || strings.Contains(rest, beginMarker) {
		return "", fmt.Errorf("it needs one line %s, and below that one line %s", beginMarker, endMarker)
	}
	return before + beginMarker + "\n\n" + p.Markdown() + "\n" + endMarker + after, nil
}
