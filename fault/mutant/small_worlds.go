package mutant

// The mutants of how long an event disturbs clients.
const (
	MoveTakesLonger          ID = "move-takes-longer"
	MoveCutsOperations       ID = "move-cuts-operations"
	FailoverTakesLonger      ID = "failover-takes-longer"
	SilentControllerFollowed ID = "silent-controller-followed"
	HintsWithheld            ID = "hints-withheld"
	WakesInTurn              ID = "wakes-in-turn"
	ZonalListedOnce          ID = "zonal-listed-once"
	ZonalWritesUntested      ID = "zonal-writes-untested"
	FenceNotRetried          ID = "fence-not-retried"
	EscapeWithheld           ID = "escape-withheld"
	RefusalIgnored           ID = "refusal-ignored"
)

// The mutants of records with acks=0.
const (
	UnacknowledgedNotHeld ID = "acks0-not-held"
	UnacknowledgedDropped ID = "acks0-dropped"
	UnacknowledgedExpires ID = "acks0-expires"
)

func service() []Bug {
	const replica, kafka, rule = "broker/internal/replica", "broker/internal/kafka", "service"
	return []Bug{
		{MoveTakesLonger, replica, rule, "each move refuses its clients for 200 ms more"},
		{MoveCutsOperations, replica, rule, "a move does not wait for a dead letter that is half moved"},
		{FailoverTakesLonger, "controller/lease", rule, "each failover begins a second late"},
		{SilentControllerFollowed, "controller/remote", rule, "a broker goes on waiting for a silent controller's metadata"},
		{HintsWithheld, kafka, rule, "nothing tells a client that its broker has vanished"},
		{WakesInTurn, kafka, rule, "a connection's dormant partitions wake one after the other"},
		{ZonalListedOnce, "wal/zonal", rule, "after one refused listing, a recoverer reads objects one by one"},
		{ZonalWritesUntested, "controller/bucket", rule, "a zonal store that refuses writes stays in the lists"},
		{FenceNotRetried, "controller", rule, "a fence whose proposal has failed is never proposed again"},
		{EscapeWithheld, kafka, rule, "a Java client knows only addresses on the one broker of its zone"},
		{RefusalIgnored, "controller/lease", rule, "the failover of a killed broker waits for its whole lease"},
		{UnacknowledgedNotHeld, kafka, "rule 117", "a batch with acks=0 is refused if its partition is dormant"},
		{UnacknowledgedExpires, kafka, "rule 117", "a batch with acks=0 waits only 30 s for a dormant partition"},
		{UnacknowledgedDropped, kafka, rule, "some batches with acks=0 are dropped, and their connection stays open"},
	}
}

// inSmallWorlds has the bugs that only refuse, delay, repeat or alarm without a cause. Seeds do not judge that.
var inSmallWorlds = map[ID]string{
	MoveTakesLonger:          "kafka/volume/move-leader",
	MoveCutsOperations:       "amqp-dead-letters/volume/move-leader",
	FailoverTakesLonger:      "kafka/volume/crash-leader",
	SilentControllerFollowed: "amqp/volume/cut-controller",
	NoticeIgnored:            "kafka/volume/notice-leader",
	LeaderDisowns:            "kafka/*/nothing",
	ProducerFencedEarly:      "transactions/volume/nothing",
	MemberEvictedEarly:       "classic-group/volume/nothing",
	AMQPRefusesHalf:          "amqp/volume/nothing",
	HeartbeatsStop:           "kafka/volume/nothing",
	LapseDisconnects:         "amqp/volume/long-election",
	DeadBrokerUnreachable:    "amqp/volume/crash-leader-and-controller",
	RelayNotResent:           "routing/volume/store-outage",
	HintsWithheld:            "java/object/silence-leader",
	EscapeWithheld:           "sole-entry/object/silence-front",
	RefusalIgnored:           "kafka/object/crash-leader",
	WakesInTurn:              "idle-topics/object/nothing",
	ZonalListedOnce:          "kafka/zonal-stores/lose-zone+listing-refused",
	ZonalWritesUntested:      "kafka/zonal-stores/unwritable-stores+crash",
	UnacknowledgedNotHeld:    "acks0/object/nothing",
	UnacknowledgedExpires:    "acks0/volume/long-store-outage",
}

// SmallWorlds returns the name of the small worlds that find the bug, or "" if seeds do.
func (b Bug) SmallWorlds() string { return inSmallWorlds[b.ID] }
