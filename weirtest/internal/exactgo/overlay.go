package exactgo

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/version"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// knownVersions are the releases of Go, with their patch releases, whose runtime the edits were checked against.
var knownVersions = []string{"go1.26", "go1.27"}

// Knows reports whether the edits were checked against a version of Go, as runtime.Version and go env give it.
func Knows(goVersion string) bool {
	release, _, _ := strings.Cut(goVersion, " ") // experiments may follow
	return slices.Contains(knownVersions, version.Lang(release))
}

// additions is the file that the overlay adds to the runtime. It explains each edit.
//
//go:embed additions.go.txt
var additions []byte

// edit changes one function of the runtime. It keeps every line number.
type edit struct {
	file, function string
	// prologue is put before the function's first statement, or else its one call of callee goes to replacement.
	prologue            string
	callee, replacement string
}

var edits = []edit{
	{file: "rand.go", function: "randinit", prologue: "exactInit();"},
	{file: "rand.go", function: "rand", prologue: "if exactDecides() { return exactRand() };"},
	{file: "select.go", function: "selectgo", callee: "cheaprandn", replacement: "exactSelectOrder"},
	{file: "time.go", function: "maybeAdd", callee: "cheaprand", replacement: "exactTimerOrder"},
	{file: "sema.go", function: "internal_sync_nanotime", callee: "nanotime", replacement: "exactMutexClock"},
	{file: "chan.go", function: "chanrecv", prologue: "exactAdoptTicker(c);"},
	{file: "synctest.go", function: "synctestRun", prologue: "exactEnterBubble();"},
	{file: "proc.go", function: "retake", prologue: "if exact.inBubble { return 0 };"},
	{file: "proc.go", function: "execute", prologue: "exactResetTick();"},
}

// writeOverlay writes the edited files of a toolchain to dir, and returns the file for the -overlay flag.
func writeOverlay(root, goVersion, dir string) (string, error) {
	if !Knows(goVersion) {
		return "", fmt.Errorf("exact mode does not know the runtime of %s. Use %s, for example with GOTOOLCHAIN=%s.0, "+
			"or plain go test", goVersion, strings.Join(knownVersions, " or "), knownVersions[len(knownVersions)-1])
	}
	source := filepath.Join(root, "src", "runtime")
	files := map[string][]byte{"weirtest_exact.go": additions}
	for _, e := range edits {
		var err error
		text := files[e.file]
		if text == nil {
			text, err = os.ReadFile(filepath.Join(source, e.file))
		}
		if err == nil {
			files[e.file], err = e.apply(text)
		}
		if err != nil {
			return "", fmt.Errorf("exact mode does not know this runtime of %s: %w. Use plain go test", goVersion, err)
		}
	}
	overlay := struct{ Replace map[string]string }{map[string]string{}}
	for name, text := range files {
		overlay.Replace[filepath.Join(source, name)] = filepath.Join(dir, name)
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
			return "", err
		}
	}
	encoded, err := json.Marshal(overlay)
	if err != nil {
		return "", err
	}
	file := filepath.Join(dir, "overlay.json")
	return file, os.WriteFile(file, encoded, 0o600)
}

// apply returns the text of the edit's file with the edit. It fails unless there is exactly one place for that.
func (e edit) apply(text []byte) ([]byte, error) {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, e.file, text, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	var places []token.Pos
	for _, declaration := range file.Decls {
		if f, ok := declaration.(*ast.FuncDecl); ok && f.Name.Name == e.function && f.Body != nil {
			places = append(places, e.placesIn(f.Body)...)
		}
	}
	if len(places) != 1 {
		return nil, fmt.Errorf("the function %s of %s has %d places for an edit that needs one",
			e.function, e.file, len(places))
	}
	at := positions.Position(places[0]).Offset
	return slices.Concat(text[:at], []byte(e.prologue+e.replacement), text[at+len(e.callee):]), nil
}

func (e edit) placesIn(body *ast.BlockStmt) (places []token.Pos) {
	if e.prologue != "" {
		return []token.Pos{body.Lbrace + 1}
	}
	for node := range ast.Preorder(body) {
		call, isCall := node.(*ast.CallExpr)
		if !isCall {
			continue
		}
		if name, ok := call.Fun.(*ast.Ident); ok && name.Name == e.callee {
			places = append(places, name.Pos())
		}
	}
	return places
}
