package group

// Kind is what a request came to. The broker maps kinds to Kafka's codes.
type Kind uint8

const (
	// OK: done.
	OK Kind = iota
	// MemberIDRequired: join again with the member id in the reply.
	MemberIDRequired
	// UnknownMember: no such member; join as a new one.
	UnknownMember
	// FencedInstance: another process joined with the same instance id.
	FencedInstance
	// IllegalGeneration: the generation is not the group's.
	IllegalGeneration
	// RebalanceInProgress: join again.
	RebalanceInProgress
	// InconsistentProtocol: no protocol that all members support.
	InconsistentProtocol
	// InvalidSessionTimeout: outside the limits.
	InvalidSessionTimeout
	// InvalidGroupID: a member needs a group with a name.
	InvalidGroupID
	// GroupFull: the group has as many members as it may have.
	GroupFull
	// NotAvailable: try again later.
	NotAvailable
	// NotCoordinator: this broker no longer coordinates the group.
	NotCoordinator
	// MetadataTooLarge: the metadata of a committed offset is too long.
	MetadataTooLarge
	// RecordTooLarge: the group's membership does not fit a record.
	RecordTooLarge
	// StateFull: the coordinator has no room for another offset.
	StateFull
	// NonEmpty: the group has members.
	NonEmpty
	// NotFound: no such group.
	NotFound
	// Subscribed: a member subscribes to the topic.
	Subscribed
	// FencedEpoch: the member must release its partitions and join again.
	FencedEpoch
	// StaleEpoch: the member must retry with the epoch from its next heartbeat.
	StaleEpoch
	// UnreleasedInstance: the previous member with this instance id has not left.
	UnreleasedInstance
	// UnsupportedAssignor: there is no server-side assignor of that name.
	UnsupportedAssignor
	// InvalidRegex: the subscription's regular expression does not compile.
	InvalidRegex
	// UnsupportedVersion: the request's version is too old for a member of a consumer group.
	UnsupportedVersion
	// FencedProducer: the producer has a newer epoch.
	FencedProducer
	// FencedCoordinator: a newer transaction coordinator has written a marker for the producer.
	FencedCoordinator
	// TransactionEnded: the transaction's marker arrived first.
	TransactionEnded
	// InvalidRequest: a streams member's topology or tasks do not fit its group.
	InvalidRequest
)

var kindNames = [...]string{
	"OK", "MemberIDRequired", "UnknownMember", "FencedInstance", "IllegalGeneration", "RebalanceInProgress",
	"InconsistentProtocol", "InvalidSessionTimeout", "InvalidGroupID", "GroupFull", "NotAvailable",
	"NotCoordinator", "MetadataTooLarge", "RecordTooLarge", "StateFull", "NonEmpty", "NotFound", "Subscribed",
	"FencedEpoch", "StaleEpoch", "UnreleasedInstance", "UnsupportedAssignor", "InvalidRegex", "UnsupportedVersion",
	"FencedProducer", "FencedCoordinator", "TransactionEnded", "InvalidRequest",
}

// String is the constant's name.
func (k Kind) String() string {
	if int(k) < len(kindNames) {
		return kindNames[k]
	}
	return "Kind?"
}

// State is where a group stands; see the package comment.
type State uint8

// The states of a group.
const (
	Empty State = iota
	PreparingRebalance
	CompletingRebalance
	Stable
	Dead
	Assigning   // a consumer group whose target assignment is out of date
	Reconciling // a consumer group whose members are moving to their targets
	NotReady    // a streams group whose topics are missing or incorrectly partitioned
)

var stateNames = [...]string{
	"Empty", "PreparingRebalance", "CompletingRebalance", "Stable", "Dead", "Assigning", "Reconciling", "NotReady",
}

// String is the name that Kafka's tools show.
func (s State) String() string { return stateNames[s] }
