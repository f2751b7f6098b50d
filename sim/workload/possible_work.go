package workload

import (
	"cmp"
	"slices"

	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/internal/resident"
	"github.com/weirmq/weir/sim/internal/zonalstores"
)

// ImpossibleWork lists the names of RequiredWork for which a run with these settings lacks the clients or the set-up.
// A sweep chooses its seeds by it. A name that is missing here costs that sweep time, and no coverage.
func (s *Settings) ImpossibleWork() (names []string) {
	needs := func(has bool, work ...string) {
		if !has {
			names = append(names, work...)
		}
	}
	hasRole := func(role Role) bool { return len(s.clientsIn(role)) > 0 }
	for _, f := range allFeatures() {
		needs(withFeature(f)(s), f.work...)
	}
	needs(hasRole(RoleTrimmer), WorkDeleteRecords, WorkExpired)
	needs(hasRole(RoleTransactor), check.WorkTxnReads)
	needs(slices.ContainsFunc(s.clientsIn(RoleProducer), func(c *Client) bool { return c.Unheard }), workUnacknowledged)
	needs(withFeature(shareFeature())(s), WorkShareResets)
	needs(s.Node.Merge.Interval > 0, WorkMerged, WorkManifests)
	needs(s.Mistakes.RestoreAt > 0 && !s.corruptsOnlyCopy(), WorkCrashRestores, WorkCleanRestores, WorkClusterRestores,
		WorkRestoredRecords, WorkRestoredOffsets, workLossyRestores, WorkBackupRestores)
	needs(s.Node.WALStore != WALStoreSettings{}, WorkSeparateWALs)
	needs(s.Diskless != nil, WorkEmptyStarts, WorkTakeovers)
	needs(s.Zonal.Stores > 0, zonalstores.WorkCommits, zonalstores.WorkRecoveries)
	if c := s.Cluster; c != nil {
		needs(c.Lasting != 0, resident.WorkServed)
		needs(c.ZoneLoss != "", WorkZonesLost)
		routing := cmp.Or(c.Routing, &RoutingSettings{})
		needs(c.Routing != nil, WorkTunneled, WorkRelayObjects, WorkRoutesMoved)
		needs(c.Routing != nil && c.Fleet != nil && len(c.Fleet.Zones) > 0, WorkOnlyBrokersLost)
		needs(routing.SASL, WorkTunneledLogins)
		needs(c.Routing != nil && !routing.SASL && c.Lasting != 0, WorkLocalPeriods)
		for _, kind := range RelayFaultKinds() {
			needs(slices.ContainsFunc(routing.Faults, func(f RelayFault) bool { return f.Kind == kind }), kind.Work())
		}
	}
	return names
}
