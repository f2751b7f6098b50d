package seedpage

import (
	"fmt"

	"github.com/weirmq/weir/sim/workload"
)

// WriteTemp runs a failed seed again with a recording, writes its page to a temporary file, and returns a line that
// names the file. A test calls it after a failure, so that the seeds that pass record nothing.
func WriteTemp(run func(workload.Options) *workload.Result, o workload.Options, replay string) string {
	o.Record = true
	r := run(o)
	if r.Err == nil {
		return fmt.Sprintf("Seed %d has no page, because it passed when it was run again.", r.Seed)
	}
	return New(r, replay).WriteTemp()
}
