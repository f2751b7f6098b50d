package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/fault/mutant/guard"
	"github.com/weirmq/weir/fault/mutant/guard/switches"
	"github.com/weirmq/weir/fault/mutant/internal/edited"
)

const root = "../../../.."

func TestTheGuardsTypeCheckAndHaveResults(t *testing.T) {
	src, err := readSource(os.DirFS(root))
	require.NoError(t, err)
	require.NoError(t, edited.TypeCheck(root, src.rewrite(), switchesDir), "with a switch around each guard")

	names := map[string]bool{}
	for _, g := range src.guards {
		assert.False(t, names[g.name], "two guards are called %s", g.name)
		names[g.name] = true
	}
	recorded, err := guard.Recorded()
	require.NoError(t, err)
	assert.Equal(t, guard.Format(src.results(recorded)), guard.Format(recorded),
		"the guards have changed: go run ./fault/mutant/guard/remove update")
}

func sourceWith(dir, body string) (*source, error) {
	text := "package p\n\nfunc (l *Log[K]) run() {\n" + body + "\n}\n"
	return readSource(fstest.MapFS{dir + "/log.go": {Data: []byte(text)}})
}

func TestGuardsAreFoundAndNamed(t *testing.T) {
	src, err := sourceWith("wal", `
		l.file.Sync()
		defer slab.Release(holder)
		count := l.released()
		//guard:refuse epoch leads
		//guard:stays leads the controller checks it again
		// An ordinary comment may follow.
		if known && epoch != 0 && (epoch != l.epoch || !leads) {
			//guard:stays Sync the next frame is synced too
			return l.file.Sync()
		}`)
	require.NoError(t, err)
	var got []string
	for _, g := range src.guards {
		got = append(got, fmt.Sprintf("%s %s `%s` %s", g.class, g.name, src.texts[g.file][g.start:g.end], g.stays))
	}
	assert.Equal(t, []string{
		"release wal:Log.run:Release `slab.Release` ",
		"sync wal:Log.run:Sync `l.file.Sync` ",
		"sync wal:Log.run:Sync:2 `l.file.Sync` the next frame is synced too",
		"ownership wal:Log.run:epoch `epoch != l.epoch` ",
		"ownership wal:Log.run:leads `!leads` the controller checks it again",
	}, got)
}

func TestMisplacedDirectivesAreReported(t *testing.T) {
	for _, c := range []struct{ dir, body, want string }{
		{"wal", "//guard:refuse epoch\n\nif epoch != 0 {}", "log.go:4: misplaced guard directive: no statement"},
		{"wal", "//guard:refuse term\nif epoch != 0 { use(term) }", "has the identifier term"},
		{"wal", "//guard:refuse epoch epoch\nif epoch != 0 {}", "has the identifier epoch"},
		{"wal", "//guard:refuses epoch\nif epoch != 0 {}", "write refuse WORD"},
		{"wal", "//guard:stays Sync\nl.Sync()", "stays WORD REASON"},
		{"wal", "//guard:stays Release it is cheap\nl.Sync()", "has no guard Release"},
		{"cmd/weir", "//guard:refuse epoch\nif epoch != 0 {}", "not listed as part of the core"},
	} {
		_, err := sourceWith(c.dir, c.body)
		assert.ErrorContains(t, err, c.want, c.body)
	}
}

func TestEachSwitchRemovesOnlyItsGuard(t *testing.T) {
	const dir, original = "fault/mutant/guard/remove/testdata/program", "1 1 0 fenced false"
	t.Chdir(root)
	text, err := os.ReadFile(dir + "/main.go")
	require.NoError(t, err)
	sites, err := findSites(dir+"/main.go", string(text))
	require.NoError(t, err)
	b, err := newBuilder(t.TempDir(), &source{guards: sites, texts: map[string]string{dir + "/main.go": string(text)}})
	require.NoError(t, err)
	program := filepath.Join(b.dir, "program")
	_, err = b.compile(program, dir, "build")
	require.NoError(t, err)
	unchanged, err := runProcess(&check{command: []string{program}}, "", time.Minute, b.dir)
	require.NoError(t, err)

	got := map[string]string{}
	for _, s := range sites {
		cmd := exec.CommandContext(t.Context(), program)
		cmd.Env = append(os.Environ(), switches.RemovedVariable+"="+s.name)
		out, err := cmd.Output()
		require.NoError(t, err)
		got[s.label] = strings.TrimSpace(string(out))
		assert.Equal(t, got[s.label] != original, slices.Contains(unchanged.Acted, s.name), "whether %s acts", s.name)
	}
	assert.Equal(t, map[string]string{
		"Sync":        "0 1 0 fenced false",
		"Release":     "1 0 0 fenced false",
		"PutIfAbsent": "1 1 1 fenced false",
		"fence":       "1 1 0 <nil> false",
		"holder":      "1 1 0 fenced true",
		"epoch":       original,
	}, got)
}
