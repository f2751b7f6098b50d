package metadata

import (
	"fmt"
	"uuid"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/invariant"
	"github.com/weirmq/weir/internal/probe"
)

// Apply applies the command that the log holds at index, written in term, and returns its result. It is
// pure: it looks at nothing but s and its arguments, keeps no part of cmd, and never fails; a command whose
// precondition does not hold changes nothing and is answered with a refusal.
//
// index must be above that of the command before, and term not below.
func (s *State) Apply(index, term uint64, cmd *metadatapb.Command) *metadatapb.Result {
	invariant.Check(index > s.index && term >= s.term, invariant.ApplyOrder,
		"command at index %d term %d after index %d term %d", index, term, s.index, s.term)
	s.index, s.term = index, term
	reach := s.reachOf(cmd)
	r := s.judge(cmd)
	s.reshape(reach)
	for _, id := range reach.streams { // only a command that reaches a stream can close its range or change its holes
		if st := s.streams.get(id); st != nil {
			trackUnsettled(s, st)
		}
	}
	r.Index = index
	return r
}

// Skip records that the log holds nothing to apply up to index: the entries with which a leader begins its
// term, and changes of membership.
func (s *State) Skip(index, term uint64) {
	invariant.Check(index > s.index && term >= s.term, invariant.ApplyOrder,
		"entry at index %d term %d after index %d term %d", index, term, s.index, s.term)
	s.index, s.term = index, term
}

func (s *State) judge(cmd *metadatapb.Command) *metadatapb.Result {
	if cmd.GetFormat() == 0 || cmd.GetFormat() > uint32(LevelNewest) {
		return refuse(metadatapb.Refusal_REFUSAL_INVALID, "command format %d, this build supports 1 to %d",
			cmd.GetFormat(), LevelNewest)
	}
	if init := cmd.GetInitCluster(); init != nil {
		return s.initCluster(init)
	}
	if s.cluster == uuid.Nil() {
		return refuse(metadatapb.Refusal_REFUSAL_NOT_INITIALISED, "the cluster has no id yet")
	}
	//guard:refuse GetTerm
	if Decided(cmd) && cmd.GetTerm() != s.term {
		return refuse(metadatapb.Refusal_REFUSAL_TERM, "proposed in term %d, current term is %d", cmd.GetTerm(), s.term)
	}
	if refused := s.checkLevel(cmd); refused != nil {
		return refused
	}
	return s.dispatch(cmd)
}

// Decided reports whether cmd carries the term it was decided in (° in the protocol): who proposes it sets
// Command.term, and Apply refuses it in another term.
func Decided(cmd *metadatapb.Command) bool {
	switch cmd.GetBody().(type) {
	case *metadatapb.Command_Register, *metadatapb.Command_Fence, *metadatapb.Command_AssignRecoverer:
		return true
	}
	return false
}

func (s *State) dispatch(cmd *metadatapb.Command) *metadatapb.Result {
	ms := cmd.GetWallMs()
	switch b := cmd.GetBody().(type) {
	case *metadatapb.Command_Register:
		return s.register(b.Register)
	case *metadatapb.Command_SetEndpoint:
		return s.setEndpoint(b.SetEndpoint)
	case *metadatapb.Command_Fence:
		return s.fence(b.Fence)
	case *metadatapb.Command_AbandonWal:
		return s.abandonWal(b.AbandonWal)
	case *metadatapb.Command_AllocateProducerIds:
		return s.allocateProducerIds(b.AllocateProducerIds)
	case *metadatapb.Command_CreateWal:
		return s.createWal(b.CreateWal)
	case *metadatapb.Command_OpenWal:
		return s.openWal(b.OpenWal)
	case *metadatapb.Command_ReportWal:
		return s.reportWal(b.ReportWal)
	case *metadatapb.Command_AssignRecoverer:
		return s.assignRecoverer(b.AssignRecoverer)
	case *metadatapb.Command_ReleaseWal:
		return s.releaseWal(b.ReleaseWal)
	case *metadatapb.Command_SealRecovered:
		return s.sealRecovered(b.SealRecovered)
	case *metadatapb.Command_SealAndOpen:
		return s.sealAndOpen(b.SealAndOpen)
	case *metadatapb.Command_OpenRange:
		return s.openRange(b.OpenRange)
	case *metadatapb.Command_MarkHole:
		return s.markHole(b.MarkHole)
	case *metadatapb.Command_Quarantine:
		return s.quarantine(b.Quarantine)
	case *metadatapb.Command_AcceptLoss:
		return s.acceptLoss(b.AcceptLoss, ms)
	case *metadatapb.Command_CommitObject:
		return s.commitObject(b.CommitObject, ms)
	case *metadatapb.Command_RaiseLow:
		return s.raiseLow(b.RaiseLow)
	case *metadatapb.Command_TrimStream:
		return s.trimStream(b.TrimStream, ms)
	case *metadatapb.Command_Forget:
		return s.forget(b.Forget)
	case *metadatapb.Command_CreateTopic:
		return s.createTopic(b.CreateTopic)
	case *metadatapb.Command_CreatePartitions:
		return s.createPartitions(b.CreatePartitions)
	case *metadatapb.Command_MarkDeleting:
		return s.markDeleting(b.MarkDeleting)
	case *metadatapb.Command_DeleteTopic:
		return s.deleteTopic(b.DeleteTopic, ms)
	case *metadatapb.Command_BeginMove:
		return s.beginMoveWithPin(b.BeginMove)
	case *metadatapb.Command_Drain:
		return s.drain(b.Drain)
	case *metadatapb.Command_Deregister:
		return s.deregister(b.Deregister)
	case *metadatapb.Command_ForgetWal:
		return s.forgetWal(b.ForgetWal)
	}
	return s.dispatchStorage(cmd)
}

// dispatchStorage applies the commands that LevelStorage and later levels introduced.
func (s *State) dispatchStorage(cmd *metadatapb.Command) *metadatapb.Result {
	switch b := cmd.GetBody().(type) {
	case *metadatapb.Command_RecordBackup:
		return s.recordBackup(b.RecordBackup)
	case *metadatapb.Command_RaiseLevel:
		return s.raiseLevel(b.RaiseLevel)
	case *metadatapb.Command_ReplaceObjects:
		return s.replaceObjects(b.ReplaceObjects, cmd.GetWallMs())
	case *metadatapb.Command_MeasureObjects:
		return s.measureObjects(b.MeasureObjects)
	case *metadatapb.Command_AlterTopicConfig:
		return s.alterTopicConfig(b.AlterTopicConfig)
	case *metadatapb.Command_TrimStreams:
		return s.trimStreams(b.TrimStreams, cmd.GetWallMs())
	case *metadatapb.Command_AssignNodeId:
		return s.assignNodeID(b.AssignNodeId)
	case *metadatapb.Command_ReleaseNodeId:
		return s.releaseNodeID(b.ReleaseNodeId)
	case *metadatapb.Command_ForgetBroker:
		return s.forgetBroker(b.ForgetBroker)
	case *metadatapb.Command_SetZonalStores:
		return s.setZonalStores(b.SetZonalStores)
	case *metadatapb.Command_AlterRanges:
		return s.alterRanges(b.AlterRanges)
	case *metadatapb.Command_AlterImports:
		return alterImports(s, b.AlterImports)
	case *metadatapb.Command_UndeleteTopic:
		return s.undeleteTopic(b.UndeleteTopic)
	case *metadatapb.Command_PurgeTopic:
		return s.purgeTopic(b.PurgeTopic, cmd.GetWallMs())
	case *metadatapb.Command_KeepMarkers:
		return s.keepMarkers(b.KeepMarkers)
	case *metadatapb.Command_SetReplicas:
		return setReplicas(s.topics, b.SetReplicas)
	case *metadatapb.Command_SetPins:
		return s.setPins(b.SetPins)
	case *metadatapb.Command_CompactStreams:
		return s.compactStreams(b.CompactStreams, cmd.GetWallMs())
	case *metadatapb.Command_AlterEntities:
		return s.entities.alter(b.AlterEntities, s.index)
	case *metadatapb.Command_RecordLoss:
		return s.recordLoss(b.RecordLoss, cmd.GetWallMs())
	case *metadatapb.Command_RequestAcceptance:
		return s.losses.request(b.RequestAcceptance, s.index)
	}
	return invalid("unknown command type")
}

func (s *State) initCluster(c *metadatapb.InitCluster) *metadatapb.Result {
	id, ok := uuidOf(c.GetClusterId())
	if !ok || c.GetFormat() == 0 || c.GetFormat() > FormatVersion {
		return invalid("InitCluster needs a cluster id of 16 bytes and a format from 1 to %d", FormatVersion)
	}
	if s.cluster != uuid.Nil() && s.cluster != id {
		return refuse(metadatapb.Refusal_REFUSAL_FOREIGN_CLUSTER, "this is cluster %s, not %s", s.cluster, id)
	}
	if s.cluster == uuid.Nil() {
		s.cluster, s.format = id, c.GetFormat()
	}
	return &metadatapb.Result{}
}

func refuse(why metadatapb.Refusal, format string, args ...any) *metadatapb.Result {
	if p := rareRefusals[why]; p != nil {
		probe.Hit(p)
	}
	return &metadatapb.Result{Refusal: why, Detail: fmt.Sprintf(format, args...)}
}

// rareRefusals are those that few runs see.
var rareRefusals = map[metadatapb.Refusal]*probe.Point{
	metadatapb.Refusal_REFUSAL_TERM:         probe.MetadataStaleTerm,
	metadatapb.Refusal_REFUSAL_FENCED:       probe.MetadataFenced,
	metadatapb.Refusal_REFUSAL_LOW_SEQUENCE: probe.MetadataLowSequence,
	metadatapb.Refusal_REFUSAL_TOPIC_EXISTS: probe.MetadataTopicExists,
	metadatapb.Refusal_REFUSAL_DELETING:     probe.MetadataDeleting,
	metadatapb.Refusal_REFUSAL_HOLE:         probe.MetadataHoleSealed,
}

func invalid(format string, args ...any) *metadatapb.Result {
	return refuse(metadatapb.Refusal_REFUSAL_INVALID, format, args...)
}
