package mutant

// The mutants that let an outage or a lost lease end a node or an epoch.
const (
	LostLeaseExits    ID = "lost-lease-exits"
	SharedStallFenced ID = "shared-stall-fenced"
	StartGivesUp      ID = "start-gives-up"
	HeartbeatsStop    ID = "heartbeats-stop"
)

// The mutants that strand clients while a cut lasts, or send them away for nothing.
const (
	IsolatedKeepsClients   ID = "isolated-keeps-clients"
	LinkNotRelayed         ID = "link-not-relayed"
	FencedLeaderAwaited    ID = "fenced-leader-awaited"
	StorelessKeepsLease    ID = "storeless-keeps-lease"
	UnreachableKeepsLease  ID = "unreachable-keeps-lease"
	DeadRelayKept          ID = "dead-relay-kept"
	IsolationNeverEnds     ID = "isolation-never-ends"
	LapseDisconnects       ID = "lapse-disconnects"
	DeadBrokerUnreachable  ID = "dead-broker-unreachable"
	SharedFaultDisconnects ID = "shared-fault-disconnects"
)

func outages() []Bug {
	return []Bug{
		{LostLeaseExits, "broker/node", "rule 55", "a broker that lost its lease ends its process"},
		{SharedStallFenced, "broker/internal/storage", "rule 54", "a stalled broker gives up its lease in a shared outage"},
		{StartGivesUp, "broker/node", "rule 54", "a standalone server exits if the store is unreachable at its start"},
		{HeartbeatsStop, "controller/remote", "rule 54", "a broker stops its heartbeats after 100 in every epoch"},
		{IsolatedKeepsClients, "broker/node", "rule 89", "a broker that is cut off keeps its clients"},
		{LinkNotRelayed, "internal/rpc", "rule 90", "no traffic gets round a failed link"},
		{StorelessKeepsLease, "broker/internal/storage", "rule 54", "a broker that alone lacks the store keeps its lease"},
		{UnreachableKeepsLease, "broker/node", "rule 90", "a broker that no node can connect to keeps its partitions"},
		{DeadRelayKept, "internal/rpc", "rule 90", "a relay that has worked once is never replaced"},
		{IsolationNeverEnds, "broker/node", "rule 89", "a broker that has its lease back goes on refusing clients"},
		{LapseDisconnects, "broker/node", "rule 89", "a broker disconnects its clients as soon as its lease has ended"},
		{DeadBrokerUnreachable, "broker/node", "rule 90", "health blames the network as soon as a broker has crashed"},
	}
}

// coveredOutages need an election that outlasts a lease, or a longer poll than the applications in seeds make.
func coveredOutages() []Guarded {
	return []Guarded{
		{Bug{SharedFaultDisconnects, "broker/node", "rule 89", "every broker disconnects its clients during an election"},
			"broker/node", "TestASharedFaultDisconnectsNoClient"},
		{Bug{FencedLeaderAwaited, "broker/node", "rule 89", "a forwarded call waits for a fenced leader until its timeout"},
			"broker/node", "TestALongPollLeavesAFencedLeader"},
	}
}
