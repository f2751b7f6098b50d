package mutant

import "slices"

// Guarded is a planted bug with the test that finds it.
type Guarded struct {
	Bug
	In   string // the folder of the package whose test it is
	Test string
}

// Covered returns planted bugs that are not hunted in drawn worlds, with the tests that find them. Some take away one
// of two guards: while the other stands no client and no disk can tell, and a test looks at the order itself. The
// others need a sequence that chance seldom brings: that of the model which shows the rule's use
// (docs/internals/protocol.md).
func Covered() []Guarded {
	list := []Guarded{
		{Bug{PutTimeoutIsFailure, "wal/stream", "#12", "a timed-out put is treated as failed and its key is reused"},
			"wal/stream", "TestOverlappingUploadsCommitInOrder"},
		{Bug{LeaseSkipped, "wal", "rule 6", "a response is sent without a lease"}, "wal",
			"TestAnAcknowledgementWaitsForTheLease"},
		{Bug{ParkedUnfenced, "wal", "rule 6", "the fence word is not reread after waiting for the lease"}, "wal",
			"TestAnAcknowledgementThatWaitedReadsTheFenceAgain"},
		{Bug{RecoveryStale, "broker", "rule 7", "metadata is not read again after the fence word"}, "broker",
			"TestARecoveryGoesByItsOrder"},
		{Bug{PipelineNotResumed, "broker", "request memory", "a connection at its memory limit is never read again"},
			"broker", "TestADeepPipelineStaysWithinItsRequestMemory"},
		{Bug{RefusedByZombie, "broker", "rule 28", "a possibly stale leader rejects a producer sequence"},
			"broker", "TestAGapIsNotToldByABrokerThatHasLostItsFence"},
		{Bug{TrimBeforeFence, "broker", "rule 20", "an object WAL is scanned from a trim position read before fencing"},
			"broker", "TestAWalkBeginsAtTheTrimOfAfterTheFence"},
		{Bug{RingByLock, "broker", "rule 5", "a restarted broker reuses a WAL that another broker holds"},
			"broker", "TestWhoComesBackDoesNotWriteWhatAnotherRecovers"},
		{Bug{DetachUnconfirmed, "broker", "rule 8", "a volume is attached before its detach is confirmed"}, "broker",
			"TestAVolumeIsAttachedOnceItsDetachIsConfirmed"},
		{Bug{DetachTakenForDamage, "wal", "rule 7", "the records on a detached volume are declared lost"}, "broker",
			"TestALateDetachLosesNoRecord"},
		{Bug{DetachEndsBroker, "broker/internal/storage", "rule 7", "a recoverer exits if a state is on a lost volume"},
			"broker", "TestALateDetachEndsNoBroker"},
		{Bug{RecoveryNotRenewed, "broker", "#22", "a reassigned WAL recovery resumes its previous attempt"}, "broker",
			"TestWhoIsAskedForAWALAgainBeginsAnew"},
		{Bug{RecovererOutOfZone, "controller/custody", "aws.md", "a recoverer in the wrong zone keeps its whole turn"},
			"controller/drive", "TestRecoveryMovesToTheVolumesZoneAtOnce"},
	}
	list = slices.Concat(list, coveredQueues(), coveredAMQP(), coveredDelivery(), coveredUpgrades())
	list = append(list, coveredOutages()...)
	list = append(list, coveredQueueGroups()...)
	list = append(list, coveredMetering()...)
	list = append(list, coveredFailoverHints()...)
	list = append(list, coveredRepeats()...)
	list = append(list, coveredDormant()...)
	list = append(list, coveredWALStore()...)
	for _, by := range []struct {
		in, test string
		bugs     []Bug
	}{
		{"sim/cluster", "TestElectionRounds", inElections()},
		{"controller/lease", "TestALeaseEndsBeforeItsFence", []Bug{
			{GrantAfterDecision, "controller/lease", "rule 3", "a broker about to be fenced is granted leases"},
		}},
		{"controller", "TestWhoLeadsHasAppliedTheFirstEntryOfItsTerm", []Bug{
			{LeadsTooEarly, "controller", "rule 2", "a leader grants before it has applied the first entry of its term"},
		}},
		{"broker/internal/groupcoord/group", "TestAMemberThatDoesNotRevokeInTimeIsRemoved", []Bug{
			{RevocationForgotten, "broker/internal/groupcoord/group", "KIP-848",
				"a member's record omits the partitions that it is revoking"},
		}},
		{"broker/node", "TestAnIntactSuspectIsNotRecordedAsLost", []Bug{
			{LossUnchecked, "broker/objects/scrub", "rule 59", "a suspect is recorded as lost without being read again"},
		}},
		{"controller/metadata", "TestCounterexamplesOfTheModels", inMetadata()},
		{"wal/stream", "TestWhatAnotherLogOwesIsReadFromItsHolder", []Bug{
			{OwedSkipped, "wal/stream", "rule 27", "records pending upload are skipped when their broker is unreachable"},
		}},
		{"wal", "TestAStaleFrameIsNotNext", []Bug{
			{CopyIgnored, "wal", "rule 12", "the first scanned frame is not checked against the superblock"},
		}},
	} {
		for _, b := range by.bugs {
			list = append(list, Guarded{b, by.in, by.test})
		}
	}
	return slices.Concat(list, coveredRestores(), coveredImports(), coveredMQTT(), coveredTunnels(), coveredZonalStores())
}
