package metadata

import (
	"slices"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// Level is a cluster feature level: the newest metadata format that nodes may write. It gates every other stored
// format too, so that a cluster can be rolled back until its level is raised.
type Level uint32

const (
	// LevelBase is the level of a cluster that has never raised it.
	LevelBase Level = 2
	// LevelStorage adds retention, topic configuration changes, merging and restore.
	LevelStorage Level = 3
	// LevelElastic adds pinned partitions and assigned node ids, which the balancer and the autoscaler need, and log
	// compaction.
	LevelElastic Level = 4
	// LevelTransactions adds transactions, share groups, group settings, and batches and states above one WAL entry.
	LevelTransactions Level = 5
	// LevelRecovery adds cluster settings, records of missing objects, streams groups, queues, tenants, and the MQTT,
	// AMQP, SQS and RocketMQ protocols.
	LevelRecovery Level = 6
	// LevelDelivery adds messages that channels hold, pipelined writes of queues, and each queue service's own rules.
	LevelDelivery Level = 7
	// LevelSafeguards adds the formats that follow version 0.4.0.
	LevelSafeguards Level = 8
	// LevelBoundedWork adds the formats that follow version 0.6.0, such as log compaction in steps.
	LevelBoundedWork Level = 9
	// LevelPipelining adds the formats that follow version 0.7.0: a transaction that begins before the previous one is
	// complete, the holds of backups, and deleted topics that can be brought back.
	LevelPipelining Level = 10
	// LevelMinimum is the lowest level at which a broker runs. Below it, a node runs only its controller.
	LevelMinimum = LevelBoundedWork
	// LevelNewest is the highest level that this build supports. It rises with new releases.
	LevelNewest = LevelPipelining
)

// Level returns the cluster's feature level.
func (s *State) Level() Level { return s.level }

// levelOf returns the lowest level that can express cmd.
func levelOf(cmd *metadatapb.Command) Level {
	if concernsUndeletion(cmd) {
		return LevelPipelining
	}
	if slices.ContainsFunc(cmd.GetCompactStreams().GetStreams(), isStep) {
		return LevelBoundedWork
	}
	if cmd.GetRegister().GetNextEpoch() != 0 || concernsImport(cmd) || concernsDormancy(cmd) {
		return LevelSafeguards
	}
	if asksForExactName(cmd.GetCreateTopic()) {
		return LevelDelivery
	}
	if cmd.GetTrimStreams().GetSettingsVersion() != 0 {
		return LevelRecovery
	}
	for _, e := range cmd.GetCompactStreams().GetStreams() {
		if e.GetSettingsVersion() != 0 {
			return LevelRecovery
		}
	}
	switch b := cmd.GetBody().(type) {
	case *metadatapb.Command_RaiseLevel:
		return max(LevelStorage, Level(b.RaiseLevel.GetLevel()))
	case *metadatapb.Command_ReplaceObjects, *metadatapb.Command_MeasureObjects,
		*metadatapb.Command_AlterTopicConfig, *metadatapb.Command_TrimStreams, *metadatapb.Command_RecordBackup:
		return LevelStorage
	case *metadatapb.Command_SetZonalStores, *metadatapb.Command_AlterRanges:
		return LevelSafeguards
	case *metadatapb.Command_ForgetBroker, *metadatapb.Command_SetReplicas:
		return LevelRecovery
	case *metadatapb.Command_CreateTopic, *metadatapb.Command_CreatePartitions:
		if cmd.GetCreateTopic().GetReplicas() != nil || cmd.GetCreatePartitions().GetReplicas() != nil {
			return LevelRecovery
		}
		if cmd.GetCreateTopic().GetLimit() != nil || cmd.GetCreatePartitions().GetLimit() != nil {
			return LevelRecovery
		}
	case *metadatapb.Command_CreateWal:
		if b.CreateWal.GetStore() != nil || len(b.CreateWal.GetReplaces()) > 0 {
			return LevelRecovery
		}
	case *metadatapb.Command_ForgetWal:
		if b.ForgetWal.GetSwept() {
			return LevelRecovery
		}
	case *metadatapb.Command_AssignNodeId:
		if b.AssignNodeId.GetPrevious() != 0 {
			return LevelRecovery
		}
		return LevelElastic
	case *metadatapb.Command_ReleaseNodeId, *metadatapb.Command_SetPins, *metadatapb.Command_CompactStreams:
		return LevelElastic
	case *metadatapb.Command_AlterEntities:
		return levelOfEntities(b.AlterEntities.GetEntities())
	case *metadatapb.Command_RecordLoss, *metadatapb.Command_RequestAcceptance:
		return LevelRecovery
	case *metadatapb.Command_BeginMove:
		if b.BeginMove.GetOrigin() != metadatapb.MoveOrigin_MOVE_ORIGIN_NONE {
			return LevelElastic
		}
	case *metadatapb.Command_CommitObject:
		if payloadOf(b.CommitObject.GetEntries()) > 0 {
			return LevelStorage
		}
	}
	return LevelBase
}

// levelOfEntities returns the lowest level that knows the kinds of all the entities.
func levelOfEntities(entities []*metadatapb.Entity) Level {
	level := LevelTransactions
	for _, e := range entities {
		switch kind := e.GetKind(); {
		case kind >= metadatapb.EntityKind_ENTITY_KIND_BACKUP:
			return LevelPipelining
		case kind >= metadatapb.EntityKind_ENTITY_KIND_POLICY:
			level = LevelSafeguards
		case kind >= metadatapb.EntityKind_ENTITY_KIND_ROUTE:
			level = max(level, LevelDelivery)
		case kind >= metadatapb.EntityKind_ENTITY_KIND_CLUSTER:
			level = max(level, LevelRecovery)
		}
	}
	return level
}

// checkLevel refuses a command that the cluster's level does not allow yet.
func (s *State) checkLevel(cmd *metadatapb.Command) *metadatapb.Result {
	if level := levelOf(cmd); level > s.level && cmd.GetRaiseLevel() == nil {
		return refuse(metadatapb.Refusal_REFUSAL_LEVEL,
			"the command needs feature level %d, but the cluster is at level %d; run weir cluster upgrade", level, s.level)
	}
	return nil
}

func (s *State) raiseLevel(c *metadatapb.RaiseLevel) *metadatapb.Result {
	level := Level(c.GetLevel())
	if level <= LevelBase || level > LevelNewest {
		return invalid("feature level %d is not between %d and %d", level, LevelBase+1, LevelNewest)
	}
	s.level = max(s.level, level)
	return &metadatapb.Result{}
}

func (s *State) importLevel(p *metadatapb.Snapshot) bool {
	if p.GetLevel() == 0 {
		return true
	}
	s.level = Level(p.GetLevel())
	s.backup = backupGate{index: p.GetBackupIndex(), failed: p.GetBackupFailed()}
	return s.level > LevelBase && s.level <= LevelNewest
}
