package mutant

import "slices"

// inCluster are the bugs in what only several nodes do: no world of one node comes by them.
var inCluster = []ID{
	WipedFounderForms, StorageRecordedByAll, HoldsForgotten,
	RecovererWrites, ScanBeforeFence, SealsOnlyFound, ReleaseWrongWAL, EndBelowCommitted, SealInFlight, SealNotFinal,
	ProducersStay, StateBeforeEnd, LoadNotAwaited,
	TunnelReorders, RelayUnchecked, RelayNotResent, RelayNeverDeleted, RelayHoldsLogins, FetchesSentDirectly,
	OpensOnTheAnswer, ForcedSeal, RemovedUnreleased, NoticeIgnored,
	TerminatesUndrained, NodeIDKept, SpotBrokerAlone, VolumeAloneInZone,
	CoordinatorsNotGathered, LeadersStayGathered, LeadersFlap,
	DecisionForgotten,
	RestoreHidesPartial, RestoreLeavesOffsetsOpen,
	LostLeaseExits, SharedStallFenced, LowestFlagWins, SettingsAreFinal,
	HeartbeatsStop, IsolatedKeepsClients, LinkNotRelayed, LapseDisconnects, DeadBrokerUnreachable,
	DeadRelayKept, IsolationNeverEnds, LeaderDisowns, StorelessKeepsLease, UnreachableKeepsLease,
	RemotingRetryOverwritten,
	DNSNoFallback, DNSNeverRefreshed, ObjectWALStaysInZone, ForgottenNotFenced, DeadBrokerKept,
	HardStateUnsaved, VoteUnsaved, VoteNotRecovered, AppendAckedUnsynced,
	ZonalNotFoundVotes, ZonalMarkerUnchecked, ZonalNotEvacuated,
	HintRefusesAppended, FenceNotRetried,
}

// InCluster tells whether it takes a world of several nodes to find the bug.
func (b Bug) InCluster() bool { return slices.Contains(inCluster, b.ID) }
