package smallworld

import (
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/internal/resident"
)

// load is the traffic of an application that sends without waiting for its earlier messages. It writes in turn to its
// topic on the leader and to one on the front broker, through which a failover hint can reach it.
type load struct {
	name     string
	library  resident.Library
	interval time.Duration
	// A burst goes out with the first judged message, and another when the event is over. It has so many messages for
	// the topic on the leader, and one for each idle topic. Those are on the leader too, and dormant.
	burst, idleTopics int
}

// The topics of a load, by index.
const (
	leaderTopic = iota
	frontTopic
	firstIdleTopic
)

const (
	frontTopicName = "beside"
	// backlogTime is how long the load runs before the event, so that a WAL has dozens of commits to recover.
	backlogTime = 3 * time.Second
	// routesTime lets new brokers assign their routes, and the notice of that change end.
	routesTime = 5 * time.Second
	// uploadTime is the default upload age and a second. Only a partition whose records are uploaded stays dormant.
	uploadTime = 11 * time.Second
	// loadSteps is how many of its steps get an event. Under load, some message is at every step all the time.
	loadSteps = 4
)

// schedule is where a ledger with a load stands.
type schedule struct {
	burst     []int     // the topics of the messages that are to go at once
	nextAt    host.Time // of the steady traffic; 0 until that begins
	nextTopic int
}

// Topics implements resident.Traffic.
func (l *ledger) Topics() []string {
	topics := []string{l.name, frontTopicName}
	for i := range l.load.idleTopics {
		topics = append(topics, fmt.Sprint(l.name, "-idle-", i))
	}
	return topics
}

// TopicOf implements resident.Traffic.
func (l *ledger) TopicOf(id int64) int { return l.messages[id-1].topic }

// loadDueAt is dueAt for a load.
func (l *ledger) loadDueAt() (host.Time, bool) {
	if len(l.schedule.burst) > 0 {
		return 0, true
	}
	return l.schedule.nextAt, l.schedule.nextAt != 0 && len(l.messages) != l.stopsAt
}

// takeTopic returns the topic of the message that is due.
func (l *ledger) takeTopic() int {
	s := &l.schedule
	switch {
	case l.load == nil:
		return leaderTopic
	case len(s.burst) > 0:
		topic := s.burst[0]
		s.burst = s.burst[1:]
		return topic
	}
	s.nextAt = s.nextAt.Add(l.load.interval)
	s.nextTopic = (s.nextTopic + 1) % firstIdleTopic
	return s.nextTopic
}

// sendBurst sends the burst of the load, after one message to each of some other topics.
func (l *ledger) sendBurst(topics ...int) {
	if l.load == nil {
		return
	}
	topics = append(topics, slices.Repeat([]int{leaderTopic}, l.load.burst)...)
	for i := range l.load.idleTopics {
		topics = append(topics, firstIdleTopic+i)
	}
	l.schedule.burst = topics
	l.wake.Unpark()
}

// fillTopics gives every topic of a load its first records.
func (x *world) fillTopics() error {
	if x.load == nil {
		return nil
	}
	l := x.application
	l.sendBurst(leaderTopic, frontTopic)
	if err := x.await("the first burst", func() bool { return len(l.messages) > 0 && l.allDone() }); err != nil {
		return err
	}
	if x.load.idleTopics == 0 {
		return nil
	}
	if err := x.w.RunUntil(x.w.Now().Add(uploadTime)); err != nil || !x.wakesFromStore() {
		return err
	}
	// An open partition hands its state to the next leader, which then wakes it without the store. A dormant one does not.
	detour := func(topic string) part {
		if slices.Contains(l.Topics()[firstIdleTopic:], topic) {
			return coordinator
		}
		return partOf(topic)
	}
	x.move(detour)
	return x.await("the detour of the idle topics", func() bool { return len(x.misplaced(detour)) == 0 })
}

// wakesFromStore reports whether a setup with a load has longStoreOutage. An object WAL would stop the bystander too.
func (s Setup) wakesFromStore() bool {
	return s.load.library.Name == resident.Unacknowledged.Name && !s.ObjectWAL
}

// startLoad begins the steady traffic, with clients that know only the brokers which now lead their topics.
func (x *world) startLoad() error {
	if x.load == nil {
		return nil
	}
	if x.soleEntry {
		if err := x.w.RunUntil(x.w.Now().Add(routesTime)); err != nil {
			return err
		}
	}
	l := x.application
	l.reconnect()
	l.schedule.nextAt = x.w.Now().Add(x.load.interval)
	l.wake.Unpark()
	return x.w.RunUntil(x.w.Now().Add(backlogTime))
}

// loadEvents are those of the leader, which may also vanish, of the controllers and of the store.
func loadEvents(s Setup) []event {
	if s.soleEntry {
		return soleEntryEvents()
	}
	list := append(brokerEvents(s, leader), event{
		name: "silence-leader", target: leader, touches: leader, happen: vanish, harm: loss, silences: true,
		stall: failoverStall,
	})
	if s.stores != "" {
		return append(list, zoneEvents()...)
	}
	list = slices.Concat(list, controllerEvents(), storeEvents(s))
	if s.load.library.Name != resident.Unacknowledged.Name {
		return list
	}
	// With acks=0, any error loses records. No record may be lost to an event that only delays the application, or that
	// hits another broker.
	list = slices.DeleteFunc(list, func(e event) bool { return max(e.harm, e.harmConnected) > 0 })
	for _, e := range brokerEvents(s, other) {
		e.hints = e.harm == loss
		list = append(list, e)
	}
	if s.wakesFromStore() {
		list = append(list, longStoreOutage())
	}
	return list
}

// soleEntryEvents take away the machine on which all connections of the clients end.
func soleEntryEvents() []event {
	list := []event{
		{name: "crash-front", happen: crash, stall: failoverStall},
		{name: "silence-front", happen: vanish, silences: true, stall: soleEntryStall},
	}
	for i := range list {
		list[i].target = front
		list[i].touches = front
		list[i].harm = loss
	}
	return list
}

// longStoreOutage outlasts the timeout of the requests that wait for dormant partitions. It hits every broker, so that
// none gives way to another.
func longStoreOutage() event {
	const lasts = 35 * time.Second
	return event{
		name: "long-store-outage", target: leader, touches: applicationBrokers, stall: lasts + outageStall,
		happen: func(x *world, _ *member) {
			for _, m := range x.members[:brokerCount] {
				x.failStore(m, sim.Faults{StoreError: sim.Always}, lasts)
			}
		},
	}
}

func vanish(_ *world, m *member) {
	m.up = nil
	m.Vanish()
}

// withBackoff adds the time by which a library's next attempt may follow the end of the event.
func (e event) withBackoff() event {
	e.lasts = e.duration() + libraryBackoff
	e.stall += libraryBackoff
	e.stallConnected += libraryBackoff
	return e
}
