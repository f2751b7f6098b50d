package mutant

// The planted bugs that each take one rule of the protocol's models away; docs/protocol.md has them by rule.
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
	CopyIgnored            ID = "copy-ignored"
	ReuseBeforeSync        ID = "reuse-before-sync"
	TrimBeforeFence        ID = "trim-before-fence"
	RingByLock             ID = "ring-by-lock"
)

// protocol returns those that worlds of whole nodes find.
func protocol() []Bug {
	return []Bug{
		{OpensOnTheAnswer, "broker", "rule 22", "the next owner opens a range before the seal is committed"},
		{ForcedSeal, "broker", "rule 25", "the next owner closes the range of one that has not answered"},
		{RemovedUnreleased, "broker", "rule 9", "a WAL is removed before it is released"},
	}
}

// inElections returns those that a world of elections finds.
func inElections() []Bug {
	return []Bug{
		{GrantWithoutRound, "controller", "rule 2", "a lease is granted without a quorum round"},
		{GrantForgotten, "controller/lease", "rule 3", "a broker is fenced a lease after the election, whatever was granted"},
		{NewLeaderHurries, "controller/lease", "rule 3", "a new leader does not wait for the leases of the one before it"},
		{FenceOfAnotherTerm, "controller", "rule 4", "a fence that was decided in one term is proposed in a later one"},
		{FenceForwarded, "controller", "rule 4", "a deposed leader hands the fences that it decided to the next one"},
		{LeaseByWallClock, "controller/lease", "rule 2", "a lease is counted by the wall clock"},
		{LeaseFromAnswer, "controller/remote", "rule 2", "a lease counts from when the answer came"},
		{AttachUnchecked, "wal", "rule 7", "who takes a WAL over does not look whether a later generation has"},
		{LeaseOfTheLast, "controller/remote", "rule 2", "a lease counts from the last heartbeat, whichever was answered"},
	}
}

// inMetadata returns those in commands that come late, or from who has no say any more.
func inMetadata() []Bug {
	const in = "metadata"
	return []Bug{
		{ClosesAnyEpoch, in, "rule 23", "SealAndOpen closes the last range, whichever it was meant for"},
		{RecoveryClosesAnyEpoch, in, "rule 18", "SealRecovered closes the last range, whichever it was meant for"},
		{CommitByStream, in, "rule 31", "a commit waits until all of its stream before it is committed"},
		{CommitBelowLogStart, in, "rule 31", "a commit that begins at the log start offset is refused"},
		{CommitFromItsStart, in, "rule 31", "a commit that reaches back takes effect from where it begins"},
		{CommitPastTheEnd, in, "rule 31", "a commit of who was fenced may reach behind the sealed end"},
		{CommitOfTheFenced, in, "rule 34", "a commit of a fenced epoch is accepted"},
		{LowUnchecked, in, "rule 34", "a commit of a key that was given up is accepted"},
		{DeathUnproven, in, "rule 8", "a broker goes on in its ring without proof that its last run is dead"},
	}
}
