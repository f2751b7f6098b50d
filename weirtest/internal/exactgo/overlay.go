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
var knownVersions = []string{"go1.27"}

// Knows reports whether the edits were checked against a version of Go, as runtime.Version and go env give it.
func Knows(goVersion string) bool {
	release, _, _ := strings.Cut(goVersion, " ") // experiments may follow
	return slices.Contains(knownVersions, version.Lang(release))
}

// additions is the file that the overlay adds to the runtime. It explains each edit.
//
//go:embed additions.go.txt
var additions []byte

// addedFile is the name of the file that the overlay adds to each package that it edits.
const addedFile = "weirtest_exact.go"

// stepDeclaration lets a package call the runtime's exactStep.
const stepDeclaration = "package %s\n\nimport _ \"unsafe\"\n\n//go:linkname exactStep\nfunc exactStep()\n"

// edit changes one function of the standard library. It keeps every line number.
type edit struct {
	file, function string
	// isOfEachType says that the file has several methods of that name, and that the edit is for all.
	isOfEachType bool
	// prologue is put before the function's first statement, or else its one call of callee goes to replacement.
	prologue            string
	callee, replacement string
}

var edits = []edit{
	{file: "runtime/rand.go", function: "randinit", prologue: "exactInit();"},
	{file: "runtime/rand.go", function: "rand", prologue: "if exactDecides() { return exactRand() };"},
	{file: "runtime/select.go", function: "selectgo", callee: "cheaprandn", replacement: "exactSelectOrder"},
	{file: "runtime/time.go", function: "maybeAdd", callee: "cheaprand", replacement: "exactTimerOrder"},
	{file: "runtime/sema.go", function: "internal_sync_nanotime", callee: "nanotime", replacement: "exactMutexClock"},
	{file: "runtime/chan.go", function: "chanrecv", prologue: "exactAdoptTicker(c);"},
	{file: "runtime/synctest.go", function: "synctestRun", prologue: "exactEnterBubble();"},
	{file: "runtime/proc.go", function: "retake", prologue: "if exact.inBubble { return 0 };"},
	{file: "runtime/proc.go", function: "execute", prologue: "exactResetTick();"},

	{file: "runtime/chan.go", function: "chanrecv", prologue: step},
	{file: "runtime/chan.go", function: "chansend", prologue: step},
	{file: "runtime/select.go", function: "selectgo", prologue: step},
	{file: "runtime/proc.go", function: "Gosched", prologue: step},
	{file: "runtime/time.go", function: "time_runtimeNow", prologue: step},
	{file: "runtime/time.go", function: "time_runtimeNano", prologue: step},
	{file: "sync/mutex.go", function: "Lock", prologue: step},
	{file: "sync/mutex.go", function: "TryLock", prologue: step},
	{file: "sync/rwmutex.go", function: "RLock", prologue: step},
	{file: "sync/atomic/value.go", function: "Load", prologue: step},
	{file: "sync/atomic/type.go", function: "Load", isOfEachType: true, prologue: step},
	{file: "sync/atomic/type.go", function: "CompareAndSwap", isOfEachType: true, prologue: step},
}

const step = "exactStep();"

// writeOverlay writes the edited files of a toolchain to dir, and returns the file for the -overlay flag.
func writeOverlay(root, goVersion, dir string) (string, error) {
	if !Knows(goVersion) {
		return "", fmt.Errorf("exact mode does not know the runtime of %s. Use %s, for example with GOTOOLCHAIN=%s.0, "+
			"or plain go test", goVersion, strings.Join(knownVersions, " or "), knownVersions[len(knownVersions)-1])
	}
	source := filepath.Join(root, "src")
	files := map[string][]byte{
		"runtime/" + addedFile:     additions,
		"sync/" + addedFile:        fmt.Appendf(nil, stepDeclaration, "sync"),
		"sync/atomic/" + addedFile: fmt.Appendf(nil, stepDeclaration, "atomic"),
	}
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
		edited := filepath.Join(dir, strings.ReplaceAll(name, "/", "-"))
		overlay.Replace[filepath.Join(source, name)] = edited
		if err := os.WriteFile(edited, text, 0o600); err != nil {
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

// apply returns the text of the edit's file with the edit. It fails unless there is exactly one place for that, or
// at least one for an edit of each type.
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
	if len(places) == 0 || len(places) > 1 && !e.isOfEachType {
		return nil, fmt.Errorf("the function %s of %s has %d places for an edit that needs one",
			e.function, e.file, len(places))
	}
	for _, place := range slices.Backward(places) {
		at := positions.Position(place).Offset
		text = slices.Concat(text[:at], []byte(e.prologue+e.replacement), text[at+len(e.callee):])
	}
	return text, nil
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
