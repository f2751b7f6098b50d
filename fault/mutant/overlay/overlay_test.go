package main

import (
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/fault/mutant"
)

func TestEditsApplyAndCoverEveryMutant(t *testing.T) {
	tree := os.DirFS("../../..")
	files, err := mutate(tree, "/")
	require.NoError(t, err)

	registry, err := readPackage(tree, "fault/mutant")
	require.NoError(t, err)
	declaration := regexp.MustCompile(`(\w+) +ID = "(.+)"`)
	ids := map[string]mutant.ID{}
	for _, l := range slices.Concat(slices.Collect(maps.Values(registry.files))...) {
		if m := declaration.FindStringSubmatch(l.text); m != nil {
			ids[m[1]] = mutant.ID(m[2])
		}
	}

	reference := regexp.MustCompile(`\(mutant\.(\w+)[,)]`)
	edited := map[mutant.ID][]string{}
	for name, text := range files {
		_, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
		assert.NoError(t, err)
		for _, m := range reference.FindAllStringSubmatch(text, -1) {
			require.NotEmpty(t, ids[m[1]], "an edit of %s uses the undeclared mutant %s", name, m[1])
			edited[ids[m[1]]] = append(edited[ids[m[1]]], path.Dir(name))
		}
	}
	for _, b := range mutant.Known() {
		inPackage := func(dir string) bool { return dir == b.Package || strings.HasPrefix(dir, b.Package+"/internal/") }
		assert.True(t, slices.ContainsFunc(edited[b.ID], inPackage), "mutant %s has no edit in %s", b.ID, b.Package)
		delete(edited, b.ID)
	}
	assert.Empty(t, edited, "these mutants are in no list of fault/mutant, so nothing tests them")
}

const sample = `package log

func (l *Log) commit() {
	write()
	sync()
}

func flush() {
	sync()
}
`

func mutateSample(edits string) (map[string]string, error) {
	return mutate(fstest.MapFS{
		"log/log.go":                {Data: []byte(sample)},
		"log/log_test.go":           {Data: []byte(sample)},
		"log/doc.go":                {Data: []byte("package log\n")},
		"fault/mutant/edits/a.diff": {Data: []byte(edits)},
	}, "/src")
}

func TestEditsChangeOnlyTheMatchedLines(t *testing.T) {
	files, err := mutateSample(`package log
# Indentation does not matter.
@@ Log.commit
 write()
-sync()
+syncUnless(mutant.On(mutant.A))

@@ Log.commit
 sync()
+ack()

@@
+func ack() {}
`)
	require.NoError(t, err)
	require.Equal(t, map[string]string{
		"log/log.go": "//line /src/log/log.go:1\npackage log; import " + mutantImport + "\n\n" +
			"func (l *Log) commit() {\n\twrite()\n" +
			"//line /src/fault/mutant/edits/a.diff:6\nsyncUnless(mutant.On(mutant.A))\n" +
			"//line /src/fault/mutant/edits/a.diff:10\nack()\n" +
			"//line /src/log/log.go:6\n}\n\nfunc flush() {\n\tsync()\n}\n\n",
		"log/mutants2.go": "//line /src/log/doc.go:1\npackage log\n" +
			"//line /src/fault/mutant/edits/a.diff:13\nfunc ack() {}\n",
	}, files)
}

func TestInvalidEditsAreRejected(t *testing.T) {
	for edits, want := range map[string]string{
		"":                                        `a.diff:1: expected "package DIRECTORY"`,
		"package log\n+x":                         `a.diff:2: expected "@@ FUNCTION"`,
		"package log\n@@\n\tsync()":               "a.diff:3: a line must start with",
		"package gone\n@@\n-sync()":               "a.diff:2: no Go package in gone",
		"package log\n@@ flush\n+x":               "a.diff:2: edit of flush needs a context line",
		"package log\n@@ flush\n-write()":         "a.diff:2: edit matches 0 places in flush of log",
		"package log\n@@\n-sync()":                "a.diff:2: edit matches 2 places",
		"package log\n@@\n-write()\n@@\n-write()": "a.diff:4: another edit also replaces log/log.go:4",
	} {
		_, err := mutateSample(edits)
		assert.ErrorContains(t, err, want)
	}
}
