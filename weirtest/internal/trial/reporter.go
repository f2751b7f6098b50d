package trial

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"sync"
	"syscall"
	"time"
)

const (
	// specVariable carries the Spec to the process that runs it.
	specVariable = "WEIRTEST_TRIAL"
	// pipeDescriptor is that of the first of exec.Cmd.ExtraFiles.
	pipeDescriptor = 3
)

// Assigned returns the run for which Launch has started this process, or nil if it has not.
func Assigned() (*Spec, error) {
	text := os.Getenv(specVariable)
	if text == "" {
		return nil, nil
	}
	spec := &Spec{}
	if err := json.Unmarshal([]byte(text), spec); err != nil {
		return nil, fmt.Errorf("%s=%q: %w; unset it, because only weirtest sets it", specVariable, text, err)
	}
	return spec, nil
}

// Reporter tells the parent process about a run.
type Reporter struct {
	mu   sync.Mutex
	send func(message)

	pipe       io.Writer // nil in the test's own process
	progressAt int64     // the real time of the last report of progress, in nanoseconds
}

// NewReporter returns the Reporter of a process that has an assigned run.
func NewReporter() *Reporter {
	syscall.CloseOnExec(pipeDescriptor)
	pipe := os.NewFile(pipeDescriptor, "weirtest")
	encoder := json.NewEncoder(pipe)
	return &Reporter{pipe: pipe, send: func(m message) { exitIfOrphaned(encoder.Encode(m)) }}
}

func exitIfOrphaned(writeErr error) {
	if writeErr != nil {
		os.Exit(1) // the parent is gone, so nobody waits for this run
	}
}

// NewLocalReporter returns a Reporter for a run in the test's own process, which fills in outcome.
func NewLocalReporter(outcome *Outcome) *Reporter { return &Reporter{send: outcome.add} }

func (r *Reporter) report(m message) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.send(m)
}

// progressInterval is the least real time between two reports of progress.
const progressInterval = 50 * time.Millisecond

var emptyMessage = []byte("{}\n")

// Progress says that virtual time advances. Whether it writes depends on the real clock, so it allocates nothing, which
// would change the addresses of later objects from run to run.
func (r *Reporter) Progress() {
	r.mu.Lock()
	defer r.mu.Unlock()
	var now syscall.Timeval
	_ = syscall.Gettimeofday(&now) // time.Now is virtual in a bubble; this cannot fail
	if r.pipe == nil || time.Duration(now.Nano()-r.progressAt).Abs() < progressInterval {
		return
	}
	r.progressAt = now.Nano()
	_, err := r.pipe.Write(emptyMessage)
	exitIfOrphaned(err)
}

// Note adds a line to the timeline.
func (r *Reporter) Note(e Entry) { r.report(message{Entry: &e}) }

// Fail reports a failure. Only the first counts.
func (r *Reporter) Fail(f Failure) { r.report(message{Failure: &f}) }

// Finish ends the report.
func (r *Reporter) Finish(s Summary) { r.report(message{Summary: &s}) }
