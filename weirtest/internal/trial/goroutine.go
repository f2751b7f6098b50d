package trial

import (
	"fmt"
	"regexp"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
)

// Goroutine is one of a dump of all stacks.
type Goroutine struct {
	state  string // such as "IO wait, synctest bubble 1"
	labels string // the rest of its header
	stack  string
}

// goroutineHeader matches a state in brackets, and the labels that may follow it.
var goroutineHeader = regexp.MustCompile(`(?m)^goroutine \d+ [^\[\n]*\[([^\]\n]*)\]([^\n]*):\n`)

// labelPair matches a key and its value. Each is quoted, or is a word.
var labelPair = regexp.MustCompile(`("(?:[^"\\]|\\.)*"|[\w./]*): ("(?:[^"\\]|\\.)*"|[\w./]*)`)

// InBubble returns the goroutines of a dump that belong to a synctest bubble.
func InBubble(dump string) (list []Goroutine) {
	for paragraph := range strings.SplitSeq(dump, "\n\n") {
		at := goroutineHeader.FindStringSubmatchIndex(paragraph)
		if at == nil {
			continue
		}
		g := Goroutine{state: paragraph[at[2]:at[3]], labels: paragraph[at[4]:at[5]], stack: paragraph[at[1]:]}
		if strings.Contains(g.state, "synctest bubble") {
			list = append(list, g)
		}
	}
	return list
}

// Label returns the value of a profiler label, or "". A dump has them with GODEBUG=tracebacklabels=1.
func (g Goroutine) Label(key string) string {
	for _, pair := range labelPair.FindAllStringSubmatch(g.labels, -1) {
		if unquoted(pair[1]) == key {
			return unquoted(pair[2])
		}
	}
	return ""
}

func unquoted(text string) string {
	plain, err := strconv.Unquote(text)
	if err != nil {
		return text
	}
	return plain
}

// Calls reports whether the name of a function on the stack contains some text.
func (g Goroutine) Calls(function string) bool { return strings.Contains(g.stack, function) }

// call is a frame of a stack.
type call struct{ function, place string }

// calls returns the frames outside the runtime, from the innermost to the go statement.
func (g Goroutine) calls() (calls []call) {
	lines := strings.Split(strings.TrimSpace(g.stack), "\n")
	for i := 1; i < len(lines); i++ {
		function := lines[i-1]
		isRuntime := strings.HasPrefix(function, "runtime.") || strings.HasPrefix(function, "internal/")
		if isRuntime || !strings.HasPrefix(lines[i], "\t") {
			continue
		}
		if strings.HasSuffix(function, ")") {
			function = function[:strings.LastIndexByte(function, '(')]
		}
		function, _, _ = strings.Cut(function, " in goroutine ")
		place, _, _ := strings.Cut(strings.TrimSpace(lines[i]), " +0x")
		calls = append(calls, call{function, place})
	}
	return calls
}

// testedRoot is the first element of the tested package's path. Like those of the standard library, it may lack a dot.
var testedRoot = sync.OnceValue(func() string {
	info, hasInfo := debug.ReadBuildInfo()
	if !hasInfo {
		return ""
	}
	root, _, _ := strings.Cut(strings.TrimSuffix(info.Path, ".test"), "/")
	return root
})

// isInApplication guesses that a call is neither in the standard library, nor in a dependency, nor in weir.
func (c call) isInApplication() bool {
	function := strings.TrimPrefix(c.function, "created by ")
	root, _, hasSlash := strings.Cut(function, "/")
	if !hasSlash {
		root, _, _ = strings.Cut(root, ".")
	}
	switch {
	case strings.Contains(c.place, "_test.go:"):
		return true
	case strings.HasPrefix(function, "github.com/weirmq/weir/"):
		return strings.HasPrefix(function, "github.com/weirmq/weir/examples/")
	case strings.Contains(c.place, "@v"): // a module that is replaced by a directory has no version
		return strings.Contains(c.place, "@v0.0.0/")
	}
	return strings.Contains(root, ".") || root == testedRoot()
}

// IsInApplication reports whether the application's own code is on the stack, or has started the goroutine.
func (g Goroutine) IsInApplication() bool {
	for _, c := range g.calls() {
		if c.isInApplication() {
			return true
		}
	}
	return false
}

// The innermost calls say what a goroutine waits for, and the application's say why.
const (
	shownInnerCalls = 6
	shownCalls      = 12
)

// String lists the innermost calls outside the runtime and those of the application, each with its file and line.
func (g Goroutine) String() string {
	var lines []string
	for i, c := range g.calls() {
		if i < shownInnerCalls || c.isInApplication() && len(lines) < shownCalls {
			lines = append(lines, fmt.Sprintf("    %s\n        %s", c.function, c.place))
		}
	}
	return strings.Join(lines, "\n")
}
