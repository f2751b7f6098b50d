package benchtable

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// A block of a page lies between two markers with its name. The block of an Output has the name of its make target.
const (
	originBlock   = "figures: build"
	peersBlock    = "figures"
	headlineBlock = "figures: headline"
)

var anyBeginMarker = regexp.MustCompile(`<!-- begin: make (figures.*?) -->`)

func beginMarker(name string) string { return "<!-- begin: make " + name + " -->" }
func endMarker(name string) string   { return "<!-- end: make " + name + " -->" }

// Markdown returns the table of peers and its notes.
func (p *Part) Markdown() string {
	text := "A cell has the median of its runs and their range, or the figure of a single run.\n\n" +
		Header() + Lines(p.Rows)
	if len(p.Notes) > 0 {
		text += "\n- " + strings.Join(p.Notes, "\n- ") + "\n"
	}
	return text
}

// Splice returns a page with the results in place of what was in its blocks.
func (r *Results) Splice(page string) (string, error) {
	blocks := map[string]string{
		originBlock: fmt.Sprintf("Every measured table on this page is from commit `%s` on one machine: %s.\n",
			r.Commit, r.Hardware),
		peersBlock: r.Markdown(),
	}
	var errs []error
	for name, output := range r.Outputs {
		text, err := output.Markdown()
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", name, err))
		}
		blocks[name] = text
	}
	// A block that no part fills would keep an older build's figures below the line that names this one.
	for _, marker := range anyBeginMarker.FindAllStringSubmatch(page, -1) {
		if _, filled := blocks[marker[1]]; !filled {
			errs = append(errs, fmt.Errorf("no part has the results for %s", marker[0]))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(blocks)) {
		b, err := findBlock(page, name)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		page = b.pageWith(blocks[name])
	}
	return page, errors.Join(errs...)
}

// block is a page that has been cut inside a pair of markers.
type block struct{ before, text, after string }

func findBlock(page, name string) (block, error) {
	begin, end := beginMarker(name), endMarker(name)
	before, rest, _ := strings.Cut(page, begin)
	text, after, found := strings.Cut(rest, end)
	if !found || strings.Contains(rest, begin) || anyBeginMarker.MatchString(text) {
		return block{}, fmt.Errorf("it needs one line %s, and as the next marker %s", begin, end)
	}
	return block{before + begin, text, end + after}, nil
}

func (b block) pageWith(text string) string { return b.before + "\n\n" + text + "\n" + b.after }
