package mutant

// The mutants that let a crash undo what a node has said in a message.
const (
	HardStateUnsaved    ID = "hard-state-unsaved"
	VoteUnsaved         ID = "vote-unsaved"
	VoteNotRecovered    ID = "vote-not-recovered"
	AppendAckedUnsynced ID = "append-acked-unsynced"
	GenerationUnstored  ID = "generation-unstored"
	EpochUnstored       ID = "epoch-unstored"
)

func promises() []Bug {
	return []Bug{
		{HardStateUnsaved, "controller", "Raft", "a new term and vote are persisted only with the next entry"},
		{VoteUnsaved, "controller", "Raft", "the vote is left out of the persisted state"},
		{VoteNotRecovered, "controller", "Raft", "a restarted controller forgets its vote"},
		{AppendAckedUnsynced, "controller", "Raft", "a follower acknowledges entries before it syncs them"},
		{GenerationUnstored, "broker/internal/groupcoord/group", "rule 29",
			"a JoinGroup response announces a generation that is not stored"},
		{EpochUnstored, "broker/internal/txncoord/txn", "rule 29", "InitProducerId grants an epoch that is not stored"},
	}
}
