package schema

import (
	"cmp"
	"fmt"
	"os"
	"strconv"
	"sync/atomic"
)

// The environment variables that control a mutated program.
const (
	EnabledVariable = "WEIR_MUTATION"
	TraceVariable   = "WEIR_MUTATION_TRACE"
)

// MaxMutants is the highest mutant number.
const MaxMutants = 10000

var (
	enabled, _ = strconv.Atoi(os.Getenv(EnabledVariable)) // 0, which enables none, if the variable is not set
	trace      = openTrace()
	traced     [MaxMutants + 1]atomic.Bool
)

func openTrace() *os.File {
	path := os.Getenv(TraceVariable)
	if path == "" {
		return nil
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		panic(err)
	}
	return file
}

// On reports whether mutant n is enabled, and traces it.
func On(n int) bool {
	if trace != nil && !traced[n].Swap(true) {
		if _, err := fmt.Fprintln(trace, n); err != nil {
			panic(err)
		}
	}
	return n == enabled
}

// Less is a < b, or a <= b in mutant n.
func Less[T cmp.Ordered](n int, a, b T) bool { return a < b || a == b && On(n) }

// LessEqual is a <= b, or a < b in mutant n.
func LessEqual[T cmp.Ordered](n int, a, b T) bool { return a < b || a == b && !On(n) }

// Greater is a > b, or a >= b in mutant n.
func Greater[T cmp.Ordered](n int, a, b T) bool { return Less(n, b, a) }

// GreaterEqual is a >= b, or a > b in mutant n.
func GreaterEqual[T cmp.Ordered](n int, a, b T) bool { return LessEqual(n, b, a) }

// And is a && b(), or a || b() in mutant n.
func And(n int, a bool, b func() bool) bool {
	if On(n) {
		return a || b()
	}
	return a && b()
}

// Or is a || b(), or a && b() in mutant n.
func Or(n int, a bool, b func() bool) bool {
	if On(n) {
		return a && b()
	}
	return a || b()
}

type number interface {
	~int | ~int8 | ~int16 | ~int32 | ~int64 | ~uint | ~uint8 | ~uint16 | ~uint32 | ~uint64 | ~uintptr |
		~float32 | ~float64
}

// Add is a + b, or a - b in mutant n.
func Add[T number](n int, a, b T) T {
	if b != 0 && On(n) {
		return a - b
	}
	return a + b
}

// Subtract is a - b, or a + b in mutant n.
func Subtract[T number](n int, a, b T) T { return Add(n, a, -b) }
