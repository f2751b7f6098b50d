package groupcoord

import (
	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/host"
)

// Tenure is an unbroken time for which this broker coordinates a group. It dates state that is kept beside the group.
type Tenure struct{ Since host.Time }

// Tenure fails unless this broker coordinates the group, which need not exist.
func (gs *Groups) Tenure(id string) (t Tenure, _ error) {
	g, err := gs.coordinatorOf(id)
	if err != nil {
		return t, err
	}
	if !gs.storage.CanServeReads() {
		return t, coordinator.ErrNotCoordinator
	}
	err = g.Do(func() { t = g.tenure })
	return t, err
}
