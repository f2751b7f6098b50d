package mutant

// The planted bugs that each take one rule of the protocol's models away; docs/internals/protocol.md has them by rule.
const (
	GrantWithoutRound      ID = "grant-without-round"
	GrantAfterDecision     ID = "grant-after-decision"
	GrantForgotten         ID = "grant-forgotten"
	NewLeaderHurries       ID = "new-leader-hurries"
	LeadsTooEarly          ID = "leads-too-early"
	FenceOfAnotherTerm     ID = "fence-of-another-term"
	FenceForwarded         ID = "fence-forwarded"
	LeaseByWallClock       ID = "lease-by-wall-clock"
	LeaseFromAnswer        ID = "lease-from-answer"
	LeaseOfTheLast         ID = "lease-of-the-last"
	AttachUnchecked        ID = "attach-unchecked"
	ClosesAnyEpoch         ID = "closes-any-epoch"
	RecoveryClosesAnyEpoch ID = "recovery-closes-any-epoch"
	OpensOnTheAnswer       ID = "opens-on-the-answer"
	ForcedSeal             ID = "forced-seal"
	CommitByStream         ID = "commit-by-stream"
	CommitBelowLogStart    ID = "commit-below-log-start"
	CommitFromItsStart     ID = "commit-from-its-start"
	CommitPastTheEnd       ID = "commit-past-the-end"
	CommitOfTheFenced      ID = "commit-of-the-fenced"
	LowUnchecked           ID = "low-unchecked"
	DeathUnproven          ID = "death-unproven"
	RemovedUnreleased      ID = "removed-unreleased"
	DetachUnconfirmed      ID = "detach-unconfirmed"
	DetachTakenForDamage   ID = "detach-taken-for-damage"
	DetachEndsBroker       ID = "detach-ends-broker"
	CopyIgnored            ID = "copy-ignored"
	ReuseBeforeSync        ID = "reuse-before-sync"
	TrimBeforeFence        ID = "trim-before-fence"
	RingByLock             ID = "ring-by-lock"
)

// protocol returns those that worlds of whole nodes find.
func protocol() []Bug {
	return []Bug{
		{OpensOnTheAnswer, "broker", "rule 22", "the next owner opens a range before the seal is committed"},
		{ForcedSeal, "broker", "rule 25", "the next owner closes an unresponsive owner's range"},
		{RemovedUnreleased, "broker", "rule 9", "a WAL is removed before it is released"},
	}
}

// inElections returns those that a world of elections finds.
func inElections() []Bug {
	return []Bug{
		{GrantWithoutRound, "controller", "rule 2", "a lease is granted without a quorum round"},
		{GrantForgotten, "controller/lease", "rule 3",
			"a broker is fenced one lease after the election, ignoring later grants"},
		{NewLeaderHurries, "controller/lease", "rule 3", "a new leader does not wait for the leases of the one before it"},
		{FenceOfAnotherTerm, "controller", "rule 4", "a fence that was decided in one term is proposed in a later one"},
		{FenceForwarded, "controller", "rule 4", "a deposed leader forwards its fencing decisions to the new leader"},
		{LeaseByWallClock, "controller/lease", "rule 2", "a lease is counted by the wall clock"},
		{LeaseFromAnswer, "controller/remote", "rule 2", "a lease is measured from the arrival of the response"},
		{AttachUnchecked, "wal", "rule 7", "a WAL takeover does not check for a later generation"},
		{LeaseOfTheLast, "controller/remote", "rule 2",
			"a lease is measured from the latest heartbeat, not the acknowledged one"},
	}
}

// inMetadata returns those in commands that come late, or from who has no say any more.
func inMetadata() []Bug {
	const in = "controller/metadata"
	return []Bug{
		{ClosesAnyEpoch, in, "rule 23", "SealAndOpen closes the last range, whichever it was meant for"},
		{RecoveryClosesAnyEpoch, in, "rule 18", "SealRecovered closes the last range, whichever it was meant for"},
		{CommitByStream, in, "rule 31", "a commit waits until all of its stream before it is committed"},
		{CommitBelowLogStart, in, "rule 31", "a commit that begins at the log start offset is refused"},
		{CommitFromItsStart, in, "rule 31", "an overlapping commit is applied from its own start offset"},
		{CommitPastTheEnd, in, "rule 31", "a fenced broker's commit may extend past the sealed end"},
		{CommitOfTheFenced, in, "rule 34", "a commit of a fenced epoch is accepted"},
		{LowUnchecked, in, "rule 34", "a commit of an abandoned key is accepted"},
		{DeathUnproven, in, "rule 8", "a broker reuses its WAL without proof that its previous process is dead"},
	}
}
