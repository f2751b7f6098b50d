package weirtest

import (
	"context"
	"errors"
	"log"
	"net"
	"os"
	"os/signal"
	"runtime"
	"runtime/metrics"
	"syscall"
	"testing"
	"testing/cryptotest"
)

// takeOverProcess points the process's log, its random bytes and its resolver at a run, and returns the function that
// puts the log and the resolver back. It must be called outside the bubble.
func takeOverProcess(r *appRun) (restore func()) {
	logOutput, logFlags := log.Writer(), log.Flags()
	resolver := net.DefaultResolver
	debugSettings := os.Getenv("GODEBUG")

	_ = os.Setenv("GODEBUG", debugSettings+",tracebacklabels=1") // the name is valid; see Machine.adoptGoroutine
	// The first call of Notify starts goroutines of the runtime. Within the bubble, that would crash the process.
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGWINCH)
	signal.Stop(signals)

	log.SetOutput(lineWriter(func(line string) { r.log(r.callersName(), line) }))
	log.SetFlags(0) // the timeline has the time
	// Clients draw ids and jitter from crypto/rand, and Raft its timeouts. cryptotest refuses a test that has called
	// Parallel, which no other runs beside here, so it gets a blank one. The seed stays until the process ends.
	cryptotest.SetGlobalRandom(new(testing.T), r.spec.Seed)
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		r.refuse("a client uses the real network: it looks up a host name. Give it the dialer of the World or of its " +
			"Machine, and turn off its own name resolution. The lookup comes from:\n" +
			findGoroutine("net.(*Resolver).lookupIPAddr("))
		return nil, errors.New("weirtest: a simulated run has no DNS")
	}}
	return func() {
		log.SetOutput(logOutput)
		log.SetFlags(logFlags)
		net.DefaultResolver = resolver
		_ = os.Setenv("GODEBUG", debugSettings)
	}
}

// leastCollectedHeap is more than most runs allocate in all, so that they never pay for a collection.
const leastCollectedHeap = 128 << 20

// heapWatch stands in for the pacer of the garbage collector, which a run's process has turned off.
type heapWatch struct{ live uint64 }

// collectIfLarge must be called while the other goroutines are blocked, so that it preempts none of them.
func (h *heapWatch) collectIfLarge() {
	if heapBytes() > max(leastCollectedHeap, 2*h.live) {
		runtime.GC()
		h.live = heapBytes()
	}
}

func heapBytes() uint64 {
	sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}
