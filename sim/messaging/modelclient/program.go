package modelclient

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/messaging/clientconn"
	"github.com/weirmq/weir/sim/messaging/model"
	"github.com/weirmq/weir/sim/messaging/queueclient"
)

// Protocol is what a program speaks.
type Protocol string

// The protocols.
const (
	AMQP Protocol = "AMQP"
	SQS  Protocol = "SQS"
	MQTT Protocol = "MQTT"
)

// Protocols returns all of them.
func Protocols() []Protocol { return []Protocol{AMQP, SQS, MQTT} }

// The work of the programs, besides Protocol.Work.
const (
	WorkDeadLetters = "AMQP dead letters judged by the reference model"
	WorkPolicies    = "changes of AMQP policies judged by the reference model"
	WorkTenants     = "deliveries to tenants judged by the reference model"
	WorkExact       = "programs with the reference model's exact results"
)

// Work names the count of the protocol's deliveries.
func (p Protocol) Work() string { return string(p) + " deliveries judged by the reference model" }

// Every error of this package means that a server has contradicted the model, except these.
var (
	// ErrUnserved means that a server refused an operation as unavailable, or responded late or not at all.
	ErrUnserved = clientconn.ErrUnserved
	// ErrOwed means that a confirmed message has yet to be consumed.
	ErrOwed = errors.New("a message is missing")
)

// SlownessExplains reports whether a correct server can cause an error of an exact program by being slow.
func SlownessExplains(err error) bool {
	return errors.Is(err, ErrUnserved) || errors.Is(err, ErrOwed) || errors.Is(err, model.ErrInexact)
}

const (
	dialTimeout = 500 * time.Millisecond
	// pollTime is how long a read waits if nothing has to arrive.
	pollTime = time.Millisecond
	// bodyBytes is the size of a message's body, and largeBodyBytes that of one which a small SQS queue refuses.
	bodyBytes      = 64
	largeBodyBytes = 2000
)

// Target is a namespace on some servers.
type Target struct {
	Protocol Protocol
	Addrs    func() []string    // may change, as when a backup is restored into another cluster
	Login    *queueclient.Login // may be nil
	VHost    string
	// ManagementAddrs are those of RabbitMQ's management API.
	ManagementAddrs func() []string
	// Label is in each body, and tells this target's messages from those of another that uses the same names.
	Label string
	// NewHTTP returns the client of a connection to SQS or the management API. It is nil in the simulator.
	NewHTTP func(io.ReadWriter) clientconn.HTTPClient
	// Redrive moves the messages of one queue to another, as far as it can. Dialect.OperatorRedrive needs it.
	Redrive func(t Task, from, to string) model.RedriveOutcome
	// StoredName returns the topic of a queue in weir. It is nil for other servers.
	StoredName func(queue string) string
}

// Task is the circumstances of a program's next operations.
type Task struct {
	Host     host.Host
	Scope    *host.Scope
	Rand     *rand.Rand
	Patience time.Duration // for a response
	// Quiet is the pause after each operation, in which a server without faults finishes what that has set off.
	Quiet time.Duration
}

func (t *Task) sleep(d time.Duration) { _ = t.Host.Sleep(t.Scope, d) } // the next call fails too

// driver speaks one protocol for a Program.
type driver interface {
	// step draws, performs and judges one operation.
	step() error
	// drain consumes from every queue or session once, and then returns ErrOwed if the model holds a message.
	drain() error
	// hangUp closes the connections. With vanish it only forgets them.
	hangUp(vanish bool)
}

// Program is a series of operations in one namespace, with the model that judges them.
type Program struct {
	Target
	Task
	rules  model.Rules
	driver driver
	log    []string
	// Deliveries counts those that the model has judged, and Moved those of AMQP dead letters.
	Deliveries, Moved int
	PolicyChanges     int // that were confirmed
}

// NewProgram returns a program that has not begun. rng draws its topology.
func NewProgram(target Target, rules model.Rules, rng *rand.Rand) *Program {
	p := &Program{Target: target, rules: rules}
	switch target.Protocol {
	case AMQP:
		p.driver = &amqpDriver{Program: p, ledger: model.NewAMQPLedger(rng, rules)}
	case SQS:
		p.driver = &sqsDriver{Program: p, model: model.NewSQS(rng, rules), receipts: map[receiptKey]string{}}
	case MQTT:
		p.driver = &mqttDriver{Program: p, model: model.NewMQTT(rules)}
	}
	return p
}

// Step runs one operation.
func (p *Program) Step(t Task) error {
	p.Task = t
	return p.driver.step()
}

// Drain consumes from every queue or session once. It returns nil when the model holds nothing more. It leaves earlier
// connections to the servers' timeouts, because their machine may not be that of the task.
func (p *Program) Drain(t Task) error {
	p.Task = t
	p.driver.hangUp(true)
	defer p.driver.hangUp(false)
	return p.driver.drain()
}

// Run runs a whole program of about n operations, and consumes what they leave.
func (p *Program) Run(t Task, n int) error {
	p.Task = t
	defer p.driver.hangUp(false)
	if d, ok := p.driver.(*amqpDriver); ok && !p.rules.Faults {
		return d.runExactly(model.DrawAMQP(t.Rand, p.rules, n))
	}
	for range n {
		if err := p.driver.step(); err != nil {
			return err
		}
	}
	// The longest that a message hides without faults is the lease of a redrive.
	const drainMax = 40 * time.Second
	for until := t.Host.Now().Add(drainMax); ; t.sleep(time.Second) {
		before := p.Deliveries
		err := p.driver.drain()
		if p.Deliveries > before {
			until = t.Host.Now().Add(drainMax)
		}
		if !errors.Is(err, ErrOwed) || t.Host.Now() > until {
			return err
		}
	}
}

// String returns the operations so far with their results, one on each line.
func (p *Program) String() string {
	return fmt.Sprintf("the %s program of %s:\n%s", p.Protocol, p.Label, strings.Join(p.log, "\n"))
}

func (p *Program) note(format string, args ...any) {
	p.log = append(p.log, fmt.Sprintf("%8.3f ", p.rules.Now().Seconds())+fmt.Sprintf(format, args...))
}

func unserved(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrUnserved, fmt.Sprintf(format, args...))
}

func owed(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrOwed, err)
}

func (p *Program) body(id, size int) string {
	text := fmt.Sprintf("%s%s %d ", p.rules.Prefix, p.Label, id)
	return text + strings.Repeat(".", size-len(text))
}

// identify returns the ID in a body, which must be one of this program.
func (p *Program) identify(body string) (id int, _ error) {
	if words := strings.Fields(body); len(words) == 3 {
		id, _ = strconv.Atoi(words[1]) // the comparison finds a bad number
	}
	if body != p.body(id, bodyBytes) && body != p.body(id, largeBodyBytes) {
		return 0, fmt.Errorf("a message was not sent in this namespace: %.80q", body)
	}
	return id, nil
}

// dial connects to one of some addresses, and tries the others if it must.
func (t *Task) dial(addrs []string) (conn *clientconn.Conn, err error) {
	deadline := func() host.Time { return t.Host.Now().Add(t.Patience) }
	first := t.Rand.IntN(len(addrs))
	for i := 0; i < len(addrs) && conn == nil; i++ {
		conn, err = clientconn.Dial(t.Host, t.Scope, addrs[(first+i)%len(addrs)], dialTimeout, deadline)
	}
	return conn, err
}

// dialHTTP is dial for SQS and the management API.
func (p *Program) dialHTTP(addrs []string) (*clientconn.Conn, error) {
	conn, err := p.dial(addrs)
	if err == nil && p.NewHTTP != nil {
		conn.HTTP = p.NewHTTP(conn)
	}
	return conn, err
}
