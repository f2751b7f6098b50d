package importer

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirmq/weir/broker/importwire"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// transition is one change of an import, without I/O.
type transition struct {
	action string // in the audit log
	// next returns the topic's next state, or nil if it is already as requested.
	next func(t topic, change importwire.Change, force bool) (*metadatapb.Import, error)
}

var (
	record  = transition{"HoldImport", recorded}
	stop    = transition{"StopImport", stopped}
	resume  = transition{"ResumeImport", resumed}
	seal    = transition{"SealImport", sealed}
	promote = transition{"PromoteImport", promoted}
)

func recorded(t topic, change importwire.Change, _ bool) (*metadatapb.Import, error) {
	if len(change.Holds) > 0 && !t.promoted() {
		return nil, conflict("topic %s has not been promoted, so it keeps all its records anyway", t.name)
	}
	next := metadata.NextImport(t.state)
	return next, setProgress(next, change, t.partitions)
}

// setProgress copies what the copier wants remembered into next.
func setProgress(next *metadatapb.Import, change importwire.Change, partitions int) error {
	next.CaughtUpMs = max(next.CaughtUpMs, change.CaughtUp)
	if change.Note != nil {
		next.Note = *change.Note
	}
	if len(change.Holds) > 0 || change.Release {
		next.Holds = change.Holds
	}
	if limit := importwire.NoteBytesMax + partitions*importwire.NoteBytesPerPartition; len(next.Note) > limit {
		return manage.Errorf(manage.Invalid, "the note of topic %s exceeds %d bytes", change.Name, limit)
	}
	if len(next.Holds) > partitions || len(next.Holds) > 0 && slices.Min(next.Holds) < 0 {
		return manage.Errorf(manage.Invalid, "topic %s takes up to %d holds, none below 0", change.Name, partitions)
	}
	return nil
}

func stopped(t topic, change importwire.Change, _ bool) (*metadatapb.Import, error) {
	switch {
	case change.Reason == "":
		return nil, manage.Errorf(manage.Invalid, "stopping topic %s needs a reason", t.name)
	case t.promoted():
		return nil, conflict("topic %s has been promoted", t.name)
	case t.state.GetReason() != "":
		return nil, nil
	}
	next := metadata.NextImport(t.state)
	next.Phase = metadata.ImportStopped
	next.Reason = fmt.Sprintf("%.*s", importwire.TextBytesMax, cmp.Or(t.loss, change.Reason))
	return next, nil
}

func resumed(t topic, _ importwire.Change, force bool) (*metadatapb.Import, error) {
	switch {
	case t.promoted():
		return nil, conflict("topic %s has been promoted", t.name)
	case t.loss != "" || t.reason() != "" && !force:
		return nil, conflict("the import of topic %s has stopped: %s", t.name, cmp.Or(t.loss, t.reason()))
	case t.phase() == importwire.Copying:
		return nil, nil
	}
	next := metadata.NextImport(t.state)
	next.Phase = metadata.ImportCopying
	next.Reason = ""
	return next, nil
}

func sealed(t topic, _ importwire.Change, force bool) (*metadatapb.Import, error) {
	switch {
	case t.phase() == importwire.Stopped && !force:
		return nil, conflict("the import of topic %s has stopped: %s", t.name, t.reason())
	case t.promoted() || t.state.GetPhase() == metadata.ImportSealed:
		return nil, nil
	}
	next := metadata.NextImport(t.state)
	next.Phase = metadata.ImportSealed
	return next, nil
}

// promoted needs the ends that the leaders have confirmed in t.
func promoted(t topic, change importwire.Change, force bool) (*metadatapb.Import, error) {
	if err := compareEnds(t, change.Ends); err != nil && !force {
		return nil, err
	}
	if t.promoted() {
		return nil, nil
	}
	next := metadata.NextImport(t.state)
	next.Phase = metadata.ImportPromoted
	next.Ends = t.ends
	next.Forced = force
	next.Reason = t.reason()
	return next, setProgress(next, change, t.partitions)
}

func compareEnds(t topic, expected []int64) error {
	if len(expected) != len(t.ends) {
		return conflict("the copy of topic %s has %d partitions, not %d", t.name, len(t.ends), len(expected))
	}
	for p, end := range t.ends {
		if end != expected[p] {
			return conflict("the copy of partition %d of topic %s ends at offset %d, not %d", p, t.name, end, expected[p])
		}
	}
	return nil
}
