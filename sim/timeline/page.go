package timeline

import (
	_ "embed" // the page's style
	"errors"
	"fmt"
	"html"
	"os"
	"regexp"
	"strings"
)

//go:embed assets/page.css
var pageStyle string

const (
	// SizeLimit bounds a page in bytes.
	SizeLimit = 5_000_000
	// pictureLimit is the part of that which Porcupine's picture may take.
	pictureLimit = 1_500_000
	// paragraphLimit bounds each text outside the chart, before it is escaped.
	paragraphLimit = 32 << 10
)

// Page is one run as a document.
type Page struct {
	Title   string   // such as "Seed 7"
	Facts   []string // a few figures of the run
	Outcome string   // such as "passed"
	Failure *Failure // nil unless it failed
	Replay  string   // the command that runs it again
	Chart   *Chart
	Limits  []string // sentences about what the chart does not show
}

// Failure explains why a run failed. The chart has its steps.
type Failure struct {
	Headline string   // what went wrong, in plain words
	Findings []string // sentences about the records concerned
	Reporter string   // who found it, such as a checker
	Message  string   // in the reporter's words
	Details  string   // the rest of those words
	Rules    []Rule
	Picture  string // Porcupine's page, or ""
}

// Rule is a passage of the specification.
type Rule struct {
	Name, Title, Text string
	Source            string // the file that has it
}

// Render returns the page as HTML of at most SizeLimit bytes. It may drop items from the chart, and says so.
func (p *Page) Render() []byte {
	var top, bottom markup
	p.writeHeader(&top)
	limits := p.Limits
	if f := p.Failure; f != nil {
		p.writeFailure(&top)
		if !writePicture(&bottom, f.Picture) {
			limits = append(limits, "Porcupine's picture is left out, because it is too large for this page.")
		}
		if f.Details != "" {
			bottom.printf("<section><h2>The rest of the message</h2><pre>%s</pre></section>\n", f.Details)
		}
	} else {
		p.writeReplay(&top)
	}
	const roomForLimits = 16 << 10
	figure, omission := p.Chart.figureWithin(SizeLimit - top.Len() - bottom.Len() - roomForLimits)
	top.WriteString("<section id=\"chart\">\n")
	if omission != "" {
		top.printf("<p class=\"omission\">%s</p>\n", omission)
	}
	top.WriteString(figure)
	for _, limit := range limits {
		top.printf("<p class=\"soft\">%s</p>\n", limit)
	}
	return []byte(top.String() + "</section>\n" + bottom.String() + "</main>\n</body>\n</html>\n")
}

// markup is HTML under construction.
type markup struct{ strings.Builder }

// printf appends format, which is HTML, with each text escaped in the place of a %s.
func (m *markup) printf(format string, texts ...string) {
	parts := strings.SplitN(format, "%s", len(texts)+1)
	m.WriteString(parts[0])
	for i, text := range texts {
		m.WriteString(html.EscapeString(strings.ToValidUTF8(Shorten(text, paragraphLimit), "\uFFFD")))
		m.WriteString(parts[i+1])
	}
}

func (p *Page) writeHeader(m *markup) {
	m.printf(`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy"
  content="default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'">
<title>weir: %s %s</title>
`, p.Title, p.Outcome)
	m.WriteString("<style>\n" + pageStyle + "</style>\n" + Assets() + "</head>\n<body>\n<main>\n")
	class := "passed"
	if p.Failure != nil {
		class = "failed"
	}
	m.printf("<header><b class=\"outcome %s\">%s</b> <b>%s</b> <span class=\"soft\">· %s</span></header>\n",
		class, p.Outcome, p.Title, strings.Join(p.Facts, " · "))
}

func (p *Page) writeFailure(m *markup) {
	f := p.Failure
	m.printf("<h1>%s</h1>\n", f.Headline)
	for _, finding := range f.Findings {
		m.printf("<p class=\"finding\">%s</p>\n", finding)
	}
	m.WriteString("<div class=\"columns\">\n<section><h2>What happened</h2>\n<ol class=\"steps\">\n")
	for _, s := range p.Chart.Steps {
		m.printf("<li class=\"%s\"><time>%s</time><span>%s</span></li>\n", s.class(), Seconds(s.At), s.Text)
	}
	m.printf("</ol></section>\n<aside>\n<h2>%s</h2>\n<pre>%s</pre>\n", f.Reporter, f.Message)
	if len(f.Rules) > 0 {
		m.WriteString("<h2>What the specification says</h2>\n")
	}
	for _, r := range f.Rules {
		m.printf("<p class=\"rule\"><b>%s. %s</b> %s <span class=\"soft\">%s</span></p>\n", r.Name, r.Title, r.Text, r.Source)
	}
	p.writeReplay(m)
	if f.Picture != "" {
		m.WriteString("<p><a href=\"#porcupine\">Porcupine's picture</a> is below the chart.</p>\n")
	}
	m.WriteString("</aside>\n</div>\n")
}

func (s *Step) class() string {
	switch {
	case s.IsFailure:
		return "failure"
	case s.Style == Fault || s.Style == Death:
		return "fault"
	case s.Role == Context:
		return "context"
	}
	return "involved"
}

func (p *Page) writeReplay(m *markup) {
	if p.Replay != "" {
		m.printf("<h2>Replay</h2>\n<pre class=\"replay\">%s</pre>\n", p.Replay)
	}
}

// writePicture reports false if the picture is too large.
func writePicture(m *markup, picture string) bool {
	if picture == "" {
		return true
	}
	frame := PictureFrame(picture)
	if len(frame) > pictureLimit {
		return false
	}
	m.WriteString(`<section id="porcupine"><h2>Porcupine's picture</h2>
<p class="soft">Porcupine looks for an order of the partition's operations that one correct log could have given. Its
line joins the operations that it could order, and turns red where none can come next.</p>
` + frame + "</section>\n")
	return true
}

// PictureFrame returns a frame for Porcupine's page, in which that may run its script and reach nothing else. The
// script of Assets fills the frame when it comes into sight: Porcupine measures its texts as it draws, and all widths
// are 0 in a frame that a browser has not laid out.
func PictureFrame(page string) string {
	return `<iframe class="porcupine" sandbox="allow-scripts" title="Porcupine's picture" data-page="` +
		pack([]byte(page)) + `"></iframe>`
}

var unsafeInFileName = regexp.MustCompile(`[^A-Za-z0-9]+`)

// WriteTemp writes the page to a new file in the directory for temporary files, and returns a line that names it or
// the error. The file outlives the process, because a test's own directory is gone before anybody could look.
func (p *Page) WriteTemp() string {
	name := unsafeInFileName.ReplaceAllString(p.Title, "-")
	file, err := os.CreateTemp("", "weir-"+strings.Trim(name[:min(len(name), 80)], "-")+"-*.html")
	if err == nil {
		_, err = file.Write(p.Render())
		err = errors.Join(err, file.Close())
	}
	if err != nil {
		return fmt.Sprintf("The page of this run could not be written: %v. Set TMPDIR to a writable directory.", err)
	}
	return "See this run in a browser: " + file.Name()
}
