package main

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"

	"github.com/weirmq/weir/fault/mutant/internal/edited"
)

const (
	switchesDir    = "fault/mutant/guard/switches"
	switchesImport = `; import guardswitches "` + edited.ModulePrefix + switchesDir + `"`
)

var packageClause = regexp.MustCompile(`(?m)^package \w+`)

// insertion adds text at an offset. Insertions at one offset apply in ascending order.
type insertion struct {
	offset, order int
	text          string
}

// rewrite returns the files that have guards, with a switch around each guard. Line numbers do not change.
func (s *source) rewrite() map[string]string {
	byFile := map[string][]insertion{}
	for _, g := range s.guards {
		// Where guards nest, the wider one opens first and closes last.
		width := g.end - g.start
		byFile[g.file] = append(byFile[g.file],
			insertion{g.start, -width, fmt.Sprintf("guardswitches.%s(%q, ", g.function, g.name)},
			insertion{g.end, width, g.argument + ")"})
	}
	files := map[string]string{}
	for name, text := range s.texts {
		importAt := packageClause.FindStringIndex(text)[1]
		files[name] = insert(text, append(byFile[name], insertion{offset: importAt, text: switchesImport}))
	}
	return files
}

func insert(text string, insertions []insertion) string {
	slices.SortFunc(insertions, func(a, b insertion) int { return cmp.Or(a.offset-b.offset, a.order-b.order) })
	var out []byte
	copied := 0
	for _, x := range insertions {
		out = append(out, text[copied:x.offset]...)
		out = append(out, x.text...)
		copied = x.offset
	}
	return string(out) + text[copied:]
}
