package switches

import (
	"errors"
	"fmt"
	"os"
	"reflect"
	"sync"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

const (
	// RemovedVariable is the environment variable with the name of the guard that is off.
	RemovedVariable = "WEIR_GUARD"
	// TraceVariable names a file to which the process appends the name of each guard that acts, once.
	TraceVariable = "WEIR_GUARD_TRACE"
)

var (
	removed = os.Getenv(RemovedVariable)
	trace   = openTrace()

	mu     sync.Mutex // guards traced
	traced = map[string]bool{}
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

// isRemoved is called when a guard is about to act.
func isRemoved(name string) bool {
	if trace != nil {
		record(name)
	}
	return name == removed
}

func record(name string) {
	mu.Lock()
	defer mu.Unlock()
	if traced[name] {
		return
	}
	traced[name] = true
	if _, err := fmt.Fprintln(trace, name); err != nil {
		panic(err)
	}
}

// Refuse returns refusal, which is a condition or an error. Without the guard it returns false or nil.
func Refuse[T comparable](name string, refusal T) T {
	var none T
	if refusal != none && isRemoved(name) {
		return none
	}
	return refusal
}

// Admit returns admitted. Without the guard it returns true.
func Admit(name string, admitted bool) bool { return admitted || isRemoved(name) }

// Call returns the function f. Without the guard it returns one that does nothing, and returns zero values.
func Call[F any](name string, f F) F {
	if !isRemoved(name) {
		return f
	}
	signature := reflect.TypeFor[F]()
	return reflect.MakeFunc(signature, func([]reflect.Value) (results []reflect.Value) {
		for out := range signature.Outs() {
			results = append(results, reflect.Zero(out))
		}
		return results
	}).Interface().(F)
}

// Put is the Put or the PutIfAbsent of a store.
type Put = func(sc *host.Scope, key string, body objectstore.Body) error

// Conditional returns putIfAbsent. Without the guard, that overwrites an existing object.
func Conditional(name string, putIfAbsent, put Put) Put {
	return func(sc *host.Scope, key string, body objectstore.Body) error {
		err := putIfAbsent(sc, key, body)
		if errors.Is(err, objectstore.ErrExists) && isRemoved(name) {
			return put(sc, key, body)
		}
		return err
	}
}
