package replica

import (
	"slices"

	"github.com/weirmq/weir/controller/metadata"
)

// Racks returns the racks that brokers have had since this one started, without a lock. A rack stays when its brokers
// are gone, so that its clients keep their zone through an outage. The caller must not change the result.
func (ts *Topics) Racks() []string {
	if racks := ts.racks.Load(); racks != nil {
		return *racks
	}
	return nil
}

// noteRacks runs in the task that follows the metadata.
func (ts *Topics) noteRacks(s *metadata.State) {
	for _, b := range s.Brokers() {
		if racks := ts.Racks(); b.Rack != "" && !slices.Contains(racks, b.Rack) {
			ts.racks.Store(new(append(slices.Clone(racks), b.Rack)))
		}
	}
}
