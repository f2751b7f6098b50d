package mutant

// The mutants of how long an event disturbs clients.
const (
	MoveTakesLonger          ID = "move-takes-longer"
	MoveCutsOperations       ID = "move-cuts-operations"
	FailoverTakesLonger      ID = "failover-takes-longer"
	SilentControllerFollowed ID = "silent-controller-followed"
)

func service() []Bug {
	const replica, rule = "broker/internal/replica", "service"
	return []Bug{
		{MoveTakesLonger, replica, rule, "each move refuses its clients for 200 ms more"},
		{MoveCutsOperations, replica, rule, "a move does not wait for a dead letter that is half moved"},
		{FailoverTakesLonger, "controller/lease", rule, "each failover begins a second late"},
		{SilentControllerFollowed, "controller/remote", rule, "a broker goes on waiting for a silent controller's metadata"},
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
	RecovererOutOfZone:       "zonal/volume/late-restart-leader",
	RelayNotResent:           "routing/volume/store-outage",
}

// SmallWorlds returns the name of the small worlds that find the bug, or "" if seeds do.
func (b Bug) SmallWorlds() string { return inSmallWorlds[b.ID] }
