package resident

import (
	"fmt"
	"strings"
	"time"

	"github.com/weirmq/weir/internal/host"
)

// WorkServed counts the applications that a run kept serving under cuts that never healed.
const WorkServed = "applications served under lasting cuts"

// Pace is the time between two messages of an App.
const Pace = time.Second

// World is what Apps need of the simulation.
type World interface {
	// Now dates the messages. A machine's own clock has an origin of its own, so no oracle could use it.
	Now() host.Time
	// Note adds a line to the story of the run.
	Note(app, text string)
	// Label is sim.Label.
	Label(conn host.Conn, name string)
	// Skipped reports an acknowledged Kafka record that the consumer has read past.
	Skipped(app string, sentAt host.Time)
}

// App is an application that sends at a steady pace. It counts as served while new messages make the round trip. The
// id of a message is the time of its first attempt.
type App struct {
	Config
	// ServedAt is when the consumer last received a message that was newer than all before it; 0 if it never did.
	ServedAt host.Time

	w            World
	h            host.Host
	lastSentAt   host.Time
	newestSentAt host.Time   // of the message that set ServedAt
	owed         []host.Time // when the acknowledged Kafka records that are yet to arrive were sent
	troubles     map[Role]string
}

// Start starts an App.
func Start(
	w World, h host.Host, sc *host.Scope, p Protocol, name string, brokers []string, producerAt, consumerAt Place,
) *App {
	a := &App{w: w, h: h, troubles: map[Role]string{}, Config: Config{
		Protocol: p, Name: name, Brokers: brokers, ProducerAt: producerAt, ConsumerAt: consumerAt,
		Poll: 2 * time.Second, Lease: 30 * time.Second, Label: w.Label,
	}}
	Run(h, sc, a.Config, a)
	return a
}

// MayNeed reports whether the App's messages or its state can be in a topic.
func (a *App) MayNeed(topic string) bool {
	internal := strings.HasPrefix(topic, "__") && a.Protocol.Name != Kafka.Name
	return topic == a.Name || internal || a.Protocol.port == mqttPort && strings.HasPrefix(topic, "mqtt")
}

// String says what last went wrong for the clients.
func (a *App) String() string {
	return fmt.Sprintf("%s (last error of its producer: %s; of its consumer: %s)",
		a.Name, a.troubles[Producer], a.troubles[Consumer])
}

// Next implements Flow.
func (a *App) Next(sc *host.Scope) (int64, error) {
	err := a.h.Sleep(sc, max(0, a.lastSentAt.Add(Pace).Sub(a.w.Now())))
	a.lastSentAt = a.w.Now()
	return int64(a.lastSentAt), err
}

// Confirmed implements Flow.
func (a *App) Confirmed(id int64) {
	if sentAt := host.Time(id); a.Protocol.Name == Kafka.Name && sentAt > a.newestSentAt {
		a.owed = append(a.owed, sentAt)
	}
}

// Received implements Flow.
func (a *App) Received(id int64, addr string) {
	sentAt := host.Time(id)
	if sentAt <= a.newestSentAt {
		return
	}
	a.ServedAt = a.w.Now()
	a.newestSentAt = sentAt
	for ; len(a.owed) > 0 && a.owed[0] <= sentAt; a.owed = a.owed[1:] {
		if a.owed[0] < sentAt {
			a.w.Skipped(a.Name, a.owed[0])
		}
	}
	a.w.Note(a.Name, fmt.Sprintf("gets a message from %s after %v", addr, a.ServedAt.Sub(sentAt)))
}

// Unsure implements Flow.
func (*App) Unsure(int64) {}

// Acknowledged implements Flow.
func (*App) Acknowledged(int64) {}

// Troubled implements Flow.
func (a *App) Troubled(role Role, addr string, err error) {
	a.troubles[role] = fmt.Sprintf("%v at %s", err, addr)
	a.w.Note(a.Name, fmt.Sprintf("its %s fails at %s: %v", role, addr, err))
}
