package groupcoord

import (
	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/internal/host"
)

// Tenure is an unbroken period in which this broker coordinates a group. Code that keeps its own state for a group can
// compare tenures to tell whether another broker may have coordinated the group in between.
type Tenure struct{ Since host.Time }

// Tenure returns the current tenure. It fails unless this broker coordinates the group, which need not exist.
func (gs *Groups) Tenure(id string) (t Tenure, _ error) {
	g, err := gs.coordinatorOf(id)
	if err != nil {
		return t, err
	}
	//guard:refuse CanServeReads
	if !gs.storage.CanServeReads() {
		return t, coordinator.ErrNotCoordinator
	}
	err = g.Do(func() { t = g.tenure })
	return t, err
}
