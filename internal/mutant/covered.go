package mutant

// Guarded is a planted bug with the test that finds it.
type Guarded struct {
	Bug
	In   string // the folder of the package whose test it is
	Test string
}

// Covered returns planted bugs that are not hunted in drawn worlds, with the tests that find them. Some take away one
// of two guards: while the other stands no client and no disk can tell, and a test looks at the order itself. The
// others need a sequence that chance seldom brings: that of the model which shows the rule's use (docs/protocol.md).
func Covered() []Guarded {
	list := []Guarded{
		{Bug{LeaseSkipped, "wal", "rule 6", "an answer leaves without the lease"}, "wal",
			"TestAnAcknowledgementWaitsForTheLease"},
		{Bug{ParkedUnfenced, "wal", "rule 6", "an answer that waited for the lease reads no fence word again"}, "wal",
			"TestAnAcknowledgementThatWaitedReadsTheFenceAgain"},
		{Bug{RecoveryStale, "broker", "rule 7", "metadata is not read again after the fence word"}, "broker",
			"TestARecoveryGoesByItsOrder"},
		{Bug{RefusedByZombie, "broker", "rule 28", "a sequence is refused by a broker that may not be the owner any more"},
			"broker", "TestAGapIsNotToldByABrokerThatHasLostItsFence"},
		{Bug{TrimBeforeFence, "broker", "rule 20", "a WAL of objects is walked from the trim of before its writer's fence"},
			"broker", "TestAWalkBeginsAtTheTrimOfAfterTheFence"},
		{Bug{RingByLock, "broker", "rule 5", "a broker that starts again goes on in its ring although another holds it"},
			"broker", "TestWhoComesBackDoesNotWriteWhatAnotherRecovers"},
		{Bug{DetachUnconfirmed, "broker", "rule 8", "a volume is attached before its detach is confirmed"}, "broker",
			"TestAVolumeIsAttachedOnceItsDetachIsConfirmed"},
		{Bug{RecoveryNotRenewed, "broker", "#22", "who is asked for a WAL again goes on with its last attempt"}, "broker",
			"TestWhoIsAskedForAWALAgainBeginsAnew"},
	}
	for _, by := range []struct {
		in, test string
		bugs     []Bug
	}{
		{"sim/cluster", "TestElectionRounds", inElections()},
		{"controller/lease", "TestALeaseEndsBeforeItsFence", []Bug{
			{GrantAfterDecision, "controller/lease", "rule 3", "a broker whose fence is decided gets leases"},
		}},
		{"controller", "TestWhoLeadsHasAppliedTheFirstEntryOfItsTerm", []Bug{
			{LeadsTooEarly, "controller", "rule 2", "a leader grants before it has applied the first entry of its term"},
		}},
		{"metadata", "TestCounterexamplesOfTheModels", inMetadata()},
		{"stream", "TestWhatAnotherLogOwesIsReadFromItsHolder", []Bug{
			{OwedSkipped, "stream", "rule 27", "owed records whose holder cannot be asked are skipped"},
		}},
		{"wal", "TestAStaleFrameIsNotNext", []Bug{
			{CopyIgnored, "wal", "rule 12", "the first frame of a scan is not held against what the superblock says of it"},
		}},
	} {
		for _, b := range by.bugs {
			list = append(list, Guarded{b, by.in, by.test})
		}
	}
	return list
}
