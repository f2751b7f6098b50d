package exactgo

import (
	"bytes"
	"encoding/json"
	"go/version"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheEditsApplyToThisToolchainAndLeaveItAlone(t *testing.T) {
	tools, err := findToolchain(t.Context(), Place{})
	require.NoError(t, err)
	dir := t.TempDir()
	file, err := writeOverlay(tools.GOROOT, tools.GOVERSION, dir)
	if !Knows(tools.GOVERSION) {
		require.ErrorContains(t, err, "does not know the runtime")
		return
	}
	require.NoError(t, err)
	read := func(name string) []byte {
		text, err := os.ReadFile(name)
		require.NoError(t, err)
		return text
	}
	var overlay struct{ Replace map[string]string }
	require.NoError(t, json.Unmarshal(read(file), &overlay))
	for _, e := range edits {
		original := filepath.Join(tools.GOROOT, "src", e.file)
		edited := read(overlay.Replace[original])
		require.Equal(t, dir, filepath.Dir(overlay.Replace[original]))
		require.True(t, bytes.Contains(edited, []byte(e.prologue+e.replacement)))
		require.False(t, bytes.Contains(read(original), []byte(e.prologue+e.replacement)))
		require.Equal(t, bytes.Count(read(original), []byte("\n")), bytes.Count(edited, []byte("\n")))
	}
}

func TestAnUnknownToolchainIsRefused(t *testing.T) {
	for _, version := range []string{"go1.26.8", "go1.99rc1", "go1.270.1", "devel go1.27-abcdef", ""} {
		_, err := writeOverlay("unread", version, t.TempDir())
		require.ErrorContains(t, err, "does not know the runtime of "+version+". Use go1.27")
	}
	_, err := writeOverlay(t.TempDir(), "go1.27.1 X:jsonv2", t.TempDir())
	require.ErrorContains(t, err, "does not know this runtime")
}

// The gate runs on the Go of go.mod, and make verify on NEWER_GO, so every known runtime is tested.
func TestTheKnownVersionsAreThoseOfGoModAndTheMakefile(t *testing.T) {
	find := func(file, pattern string) string {
		text, err := os.ReadFile(filepath.Join("..", "..", "..", file))
		require.NoError(t, err)
		match := regexp.MustCompile(pattern).FindSubmatch(text)
		require.NotNil(t, match, "%s has no line like %s", file, pattern)
		return version.Lang("go" + string(match[1]))
	}
	tested := []string{find("go.mod", `(?m)^go (\S+)$`), find("Makefile", `(?m)^NEWER_GO +\?= go(\S+)$`)}
	require.Equal(t, slices.Compact(tested), knownVersions)
}

func TestAnEditNeedsExactlyOnePlace(t *testing.T) {
	prologue := edit{file: "a.go", function: "f", prologue: "p();"}
	ofEachType := edit{file: "a.go", function: "f", isOfEachType: true, prologue: "p();"}
	call := edit{file: "a.go", function: "f", callee: "g", replacement: "other"}
	for _, c := range []struct {
		edit         edit
		source, want string // want is empty for an error
	}{
		{prologue, "func f() { g() }", "func f() {p(); g() }"},
		{prologue, "func h() { g() }", ""},
		{prologue, "func (a) f() {}; func (b) f() {}", ""},
		{ofEachType, "func (a) f() {}; func (b) f() {}", "func (a) f() {p();}; func (b) f() {p();}"},
		{ofEachType, "func (a) h() {}", ""},
		{call, "func h() { g() }; func f() { x(g(1)) }", "func h() { g() }; func f() { x(other(1)) }"},
		{call, "func f() { g(); g() }", ""},
		{call, "func f() { x.g() }", ""},
	} {
		got, err := c.edit.apply([]byte("package a; " + c.source))
		if c.want == "" {
			require.ErrorContains(t, err, "an edit that needs one", c.source)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, "package a; "+c.want, string(got))
	}
}

func TestOnlyTheCompilersFlagsDecideWhetherABuildIsTheFirst(t *testing.T) {
	args := []string{"-run", "X", "-tags", "a,b", "--race", "./...", "-gcflags=-N", "-v", "-trimpath", "-count=1"}
	require.Equal(t, []string{"-tags", "a,b", "--race", "-gcflags=-N", "-trimpath"}, compilerFlags(args))
}

func TestASecondOverlayIsRefused(t *testing.T) {
	require.NoError(t, checkOverlayIsFree([]string{"-run", "overlay", "./..."}))
	require.Error(t, checkOverlayIsFree([]string{"-overlay", "mine.json"}))
	require.Error(t, checkOverlayIsFree([]string{"--overlay=mine.json"}))
}

func TestADownloadedToolchainIsReachedThroughALink(t *testing.T) {
	dir := t.TempDir()
	root, err := replaceableRoot(toolchain{GOROOT: "/cache2/go", GOMODCACHE: "/cache"}, dir)
	require.NoError(t, err)
	require.Equal(t, "/cache2/go", root)
	root, err = replaceableRoot(toolchain{GOROOT: "/cache/toolchain", GOMODCACHE: "/cache"}, dir)
	require.NoError(t, err)
	target, err := os.Readlink(root)
	require.NoError(t, err)
	require.Equal(t, "/cache/toolchain", target)
}

func TestARebuildRepeatsTheFlagsOfItsBuild(t *testing.T) {
	settings := []debug.BuildSetting{
		{Key: "-buildmode", Value: "exe"}, {Key: "-ldflags", Value: "-X a.b=c"}, {Key: "-race", Value: "true"},
		{Key: "-tags", Value: "a,b"}, {Key: "GOOS", Value: "linux"},
	}
	require.Equal(t, []string{"-race=true", "-tags=a,b", "-covermode=atomic", "-ldflags=-s -w -X a.b=c"},
		buildFlags(settings, "atomic"))
}
