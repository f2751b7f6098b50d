package workload

import (
	"slices"

	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/internal/resident"
	"github.com/weirmq/weir/sim/internal/zonalstores"
)

// The work that no feature's own checker counts.
const (
	WorkDeleteRecords = "DeleteRecords requests"
	WorkMerged        = "merges of objects"
	WorkManifests     = "manifests built"
	workSlabsBorrowed = "loans of WAL buffers to client state"
	workSlabsRepaid   = "repayments of WAL buffers by client state"
)

// RequiredWork lists the names in Result.Work that a sweep of 40 seeds must have counted.
func RequiredWork(cluster bool) []string {
	names := []string{WorkDeleteRecords, WorkExpired, WorkMerged, WorkManifests, check.WorkTxnReads,
		WorkCrashRestores, WorkCleanRestores, WorkClusterRestores, WorkRestoredRecords, WorkRestoredOffsets,
		WorkSeparateWALs, workSlabsBorrowed, workSlabsRepaid, workUnacknowledged, workLossyRestores, WorkBackupRestores}
	if cluster {
		names = append(names, resident.WorkServed)
		names = append(names, zoneWork()...)
	} else {
		// Few cluster seeds reset a share group; the node's tests of a reset's fencing run on clusters.
		names = append(names, WorkEmptyStarts, WorkTakeovers, WorkShareResets)
		// Only one seed in five has zonal stores, and a sweep of clusters is shorter.
		names = append(names, zonalstores.WorkCommits, zonalstores.WorkRecoveries)
	}
	for _, f := range allFeatures() {
		names = append(names, f.work...)
	}
	slices.Sort(names)
	return names
}

// countWork adds the work that other counts of the result show.
func (r *Result) countWork() {
	if r.Verdict == nil {
		return
	}
	r.Work.Add(WorkDeleteRecords, r.Verdict.Counts.Deletes)
	for _, p := range r.Probes {
		switch p.Name {
		case probe.MergeCopy.String():
			r.Work.Add(WorkMerged, int(p.Hits))
		case probe.BrokerSlabBorrowed.String():
			r.Work.Add(workSlabsBorrowed, int(p.Hits))
		case probe.BrokerSlabRepaid.String():
			r.Work.Add(workSlabsRepaid, int(p.Hits))
		case probe.MergeIndex.String():
			r.Work.Add(WorkManifests, int(p.Hits))
		}
	}
}
