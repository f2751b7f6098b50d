package reference

import (
	"embed"
	"errors"
	"fmt"
	"io/fs"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/broker/cost/costfile"
)

// referenceName is the name of costfile.ReferenceWorkload.
const referenceName = "reference-day"

// ZonedWorkload is the reference day with partitions and clients that divide among zones.
const ZonedWorkload = "three-zones"

// WorkloadNames lists the built-in workloads, for messages.
const WorkloadNames = referenceName + ", " + ZonedWorkload + ", flat, daily-cycle, step or skewed"

//go:embed workloads/*.yaml
var workloads embed.FS

// LoadWorkload returns the built-in workload of that name, or else reads the file at that path.
func LoadWorkload(nameOrPath string) (cost.Workload, error) {
	if nameOrPath == referenceName {
		return costfile.ReferenceWorkload(), nil
	}
	if data, err := workloads.ReadFile("workloads/" + nameOrPath + ".yaml"); err == nil {
		return costfile.ParseWorkload(nameOrPath, data)
	}
	w, err := costfile.LoadWorkload(nameOrPath)
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%w; give a file, or %s", err, WorkloadNames)
	}
	return w, err
}
