package mutant

// The mutants of consumer groups.
const (
	RevocationUnconfirmed  ID = "revocation-unconfirmed"
	AssignmentNotDurable   ID = "assignment-not-durable"
	StaleEpochCommits      ID = "stale-epoch-commits"
	RevocationForgotten    ID = "revocation-forgotten"
	LostResponseFences     ID = "lost-response-fences"
	SessionsNotRestarted   ID = "sessions-not-restarted"
	StaticLeaveReleases    ID = "static-leave-releases"
	UpgradeDropsAssignment ID = "upgrade-drops-assignment"
	GrowthUnassigned       ID = "growth-unassigned"
	AssignmentEpochIgnored ID = "assignment-epoch-ignored"

	RepeatUnconfirmed   ID = "repeat-unconfirmed"
	RepeatBeforeDurable ID = "repeat-before-durable"
	RepeatExpiresEarly  ID = "repeat-expires-early"
	RepeatLostInMove    ID = "repeat-lost-in-move"
)

func consumerGroups() []Bug {
	return []Bug{
		{RevocationUnconfirmed, "broker/internal/groupcoord/group", "KIP-848",
			"a partition is reassigned before its owner has released it"},
		{AssignmentNotDurable, "broker/internal/groupcoord/group", "rule 29",
			"a member is told its assignment before that is durable"},
		{StaleEpochCommits, "broker/internal/groupcoord/group", "KIP-848", "a member commits offsets with any earlier epoch"},
		{LostResponseFences, "broker/internal/groupcoord/group", "KIP-848", "a member that missed its new epoch is fenced"},
		{SessionsNotRestarted, "broker/internal/groupcoord/group", "KIP-848",
			"a new coordinator never expires a silent member"},
		{StaticLeaveReleases, "broker/internal/groupcoord/group", "KIP-848",
			"a static member that restarts loses its partitions"},
		{UpgradeDropsAssignment, "broker/internal/groupcoord/group", "KIP-848",
			"an upgrade forgets what the classic members own"},
		{GrowthUnassigned, "broker/internal/groupcoord/group", "KIP-848",
			"a group does not notice partitions added to its topics"},
		{AssignmentEpochIgnored, "broker/internal/groupcoord/group", "KIP-1251", "a commit needs the member's newest epoch"},
		{RepeatBeforeDurable, "broker/internal/groupcoord/group", "rule 29",
			"a repeated commit succeeds before its original is durable"},
		{RepeatExpiresEarly, "broker/internal/groupcoord/group", "rule 29",
			"a repeated commit does not delay its offset's expiry"},
	}
}

// coveredRepeats need a request to reach a replaced coordinator before it has noticed, or an expiry right after a
// takeover. Seeds attempt both, but seldom hit that moment.
func coveredRepeats() []Guarded {
	return []Guarded{
		{Bug{RepeatUnconfirmed, "broker/internal/groupcoord", "rule 28", "a former coordinator accepts a repeated commit"},
			"broker", "TestACoordinatorThatMayBeReplacedAcceptsNoRepeatedCommit"},
		{Bug{RepeatLostInMove, "broker/internal/groupcoord/group", "rule 29",
			"a new coordinator expires offsets by their stored commit time"},
			"broker/internal/groupcoord/group", "TestARepeatedOffsetOutlivesItsCoordinator"},
	}
}
