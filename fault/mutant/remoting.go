package mutant

// The mutants of RocketMQ's remoting protocol.
const (
	RemotingPullSkips     ID = "remoting-pull-skips"
	RemotingRetryMisread  ID = "remoting-retry-misread"
	RemotingLockShared    ID = "remoting-lock-shared"
	RemotingCommitLost    ID = "remoting-commit-lost"
	RemotingAlwaysCommits ID = "remoting-always-commits"

	RemotingRetryNeedsTopic  ID = "remoting-retry-needs-topic"
	RemotingRetryForgotten   ID = "remoting-retry-forgotten"
	RemotingRetryOverwritten ID = "remoting-retry-overwritten"
	RemotingResetOverwritten ID = "remoting-reset-overwritten"
)

func remoting() []Bug {
	const inRemoting, inRoster = "broker/messaging/remoting", "broker/messaging/remoting/roster"
	return []Bug{
		{RemotingPullSkips, inRemoting, "rule 83", "a full pull response skips the rest of what was read"},
		{RemotingRetryMisread, inRemoting, "rule 83", "a retry that fails again is looked up in its original topic"},
		{RemotingRetryNeedsTopic, inRemoting, "rule 83", "a send-back without the optional topic is refused"},
		{RemotingRetryForgotten, inRemoting, "rule 83", "the broker forgets a send-back that has failed"},
		{RemotingAlwaysCommits, inRemoting, "rule 84", "a remoting producer's rollback commits its message"},
		{RemotingLockShared, inRoster, "rule 83", "a queue that one consumer has locked is granted to another"},
		{RemotingRetryOverwritten, inRoster, "rule 83", "a commit drops the failed retries that another broker has stored"},
		{RemotingResetOverwritten, inRoster, "rule 83", "a running consumer's commit undoes a reset"},
		{RemotingCommitLost, inRoster, "rule 83", "a commit that changes only the offset is taken for a repetition"},
	}
}
