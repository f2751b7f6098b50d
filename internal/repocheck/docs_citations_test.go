package repocheck

import (
	"go/ast"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	ruleHeading  = regexp.MustCompile(`(?m)^\*\*Rule (\d+)\. `)
	ruleCitation = regexp.MustCompile(`\b[Rr]ules?[\s/]+\d+(?:(?:, | and | to |–)\d+)*`)
	ruleNumber   = regexp.MustCompile(`\d+`)
	testFunction = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz|Benchmark)\w+)\(`)
	// The first group is set when the name is part of a pattern for go test, which may be a prefix.
	testCitation = regexp.MustCompile(`(-(?:run|bench)[ =]\S*?|\b\|)?\b((?:Test|Fuzz|Benchmark)[A-Z]\w*)`)
	pageCitation = regexp.MustCompile(`\bdocs/[\w/-]+\.md\b`)
)

// readSources returns the contents of the repository's files that end in one of the suffixes, by path.
// It includes nested modules, whose tests the docs cite too.
func readSources(t *testing.T, suffixes ...string) map[string]string {
	t.Helper()
	files := map[string]string{}
	require.NoError(t, filepath.WalkDir(".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			if _, err := os.Stat(filepath.Join(name, "go.mod")); err == nil {
				return nil
			}
			return enterFolder(filepath.ToSlash(name), d.Name())
		}
		if !slices.ContainsFunc(suffixes, func(s string) bool { return strings.HasSuffix(name, s) }) {
			return nil
		}
		text, err := os.ReadFile(name)
		files[filepath.ToSlash(name)] = string(text)
		return err
	}))
	require.NotEmpty(t, files)
	return files
}

func TestCitedRulesExist(t *testing.T) {
	files := readSources(t, ".go", ".proto", ".md")
	protocol := files["docs/internals/protocol.md"]
	bodies := ruleHeading.Split(protocol, -1)[1:]
	defined := map[string]bool{}
	for i, heading := range ruleHeading.FindAllStringSubmatch(protocol, -1) {
		number := heading[1]
		require.Equal(t, strconv.Itoa(i+1), number, "docs/internals/protocol.md must number its rules consecutively")
		body, _, _ := strings.Cut(bodies[i], "\n#")
		require.Contains(t, body, "Prevents:", "rule %s must name the failure it prevents", number)
		require.Regexp(t, testCitation, body, "rule %s must name a test", number)
		defined[number] = true
	}
	seen := 0
	for name, text := range files {
		for _, citation := range ruleCitation.FindAllString(text, -1) {
			for _, number := range ruleNumber.FindAllString(citation, -1) {
				seen++
				if !defined[number] {
					t.Errorf("%s cites rule %s, which is not in docs/internals/protocol.md", name, number)
				}
			}
		}
	}
	require.Greater(t, seen, len(defined), "found no citations besides the rules themselves")
}

func TestCitedTestsExist(t *testing.T) {
	var declared []string
	for _, text := range readSources(t, "_test.go") {
		for _, m := range testFunction.FindAllStringSubmatch(text, -1) {
			declared = append(declared, m[1])
		}
	}
	seen := 0
	for name, text := range readSources(t, ".md") {
		for _, m := range testCitation.FindAllStringSubmatch(text, -1) {
			seen++
			isPattern, cited := m[1] != "", m[2]
			matches := func(test string) bool { return test == cited || isPattern && strings.HasPrefix(test, cited) }
			if !slices.ContainsFunc(declared, matches) {
				t.Errorf("%s cites %s, which does not exist", name, cited)
			}
		}
	}
	require.Positive(t, seen)
}

func TestCitedPagesExist(t *testing.T) {
	files := readSources(t, ".go", ".proto", ".md", ".sh", ".tmpl")
	seen := 0
	for name, text := range files {
		for _, page := range pageCitation.FindAllString(text, -1) {
			seen++
			if _, ok := files[page]; !ok {
				t.Errorf("%s cites %s, which does not exist", name, page)
			}
		}
	}
	require.Positive(t, seen)
}

func TestLinkedHeadingsExist(t *testing.T) {
	link := regexp.MustCompile(`\]\(([^)#:]*)#([^)]*)\)`)
	heading, punctuation := regexp.MustCompile(`(?m)^#+ (.*)$`), regexp.MustCompile(`[^\w -]`)
	pages := readSources(t, ".md")
	anchors := map[string]bool{}
	for name, text := range pages {
		for _, m := range heading.FindAllStringSubmatch(text, -1) {
			anchors[name+"#"+strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")] = true
		}
	}
	seen := 0
	for name, text := range pages {
		for _, m := range link.FindAllStringSubmatch(text, -1) {
			seen++
			target := name
			if m[1] != "" {
				target = filepath.ToSlash(filepath.Join(filepath.Dir(name), m[1]))
			}
			isSource := strings.HasSuffix(target, ".go") // the report's tests check the lines of the specification
			if !anchors[target+"#"+m[2]] && !isSource {
				t.Errorf("%s links to %s#%s: no such heading", name, target, m[2])
			}
		}
	}
	require.Positive(t, seen)
}

// Operators search the troubleshooting page for the text they see, so rewording a message must update it.
func TestQuotedMessagesExist(t *testing.T) {
	var source strings.Builder
	for _, p := range loadTree(t).packages {
		for _, f := range p.production() {
			for n := range ast.Preorder(f.ast) {
				if literal, ok := n.(*ast.BasicLit); ok {
					source.WriteString(strings.Trim(literal.Value, `"`)) // adjacent literals join up
				}
			}
		}
	}
	page, err := os.ReadFile("docs/operate/troubleshooting.md")
	require.NoError(t, err)
	cells := regexp.MustCompile("(?m)^\\| `[^|]+").FindAllString(string(page), -1)
	require.NotEmpty(t, cells)
	for _, m := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(strings.Join(cells, ""), -1) {
		if !strings.Contains(source.String(), m[1]) {
			t.Errorf("docs/operate/troubleshooting.md quotes %q, which is not in the source", m[1])
		}
	}
}
