package interop

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/messaging/mqttclient"
	"github.com/weirmq/weir/sim/messaging/msgcheck"
	"github.com/weirmq/weir/sim/messaging/queueclient"
)

// The work of this workload.
const (
	WorkCrossed    = "messages read over another protocol than their writer's"
	WorkAborted    = "aborted records hidden from other protocols"
	WorkCompressed = "compressed records read over other protocols"
	WorkRemoved    = "records removed before another protocol read them"
	WorkGrown      = "records of added partitions read over other protocols"
	WorkTenants    = "messages that a tenant read over another protocol"
	WorkDenied     = "requests of other protocols denied by ACLs"
	WorkThrottled  = "requests of other protocols refused by quotas"
	WorkWakeUps    = "readers that a new message woke"
)

// signatureSkewMax is a little less than how far a signature's date may be from a broker's clock.
const signatureSkewMax = 14 * time.Minute

// throttleMax is how long a throttle may outlast its quota.
const throttleMax = 30 * time.Second

// throttledCodes are those of SQS, MNS and RocketMQ.
var throttledCodes = []string{"RequestThrottled", "QpsLimitExceeded", "TOO_MANY_REQUESTS"}

// World is what the clients need of the simulation.
type World interface {
	queueclient.World
	// Wall returns the true time, plus what the run has added to all nodes' clocks.
	Wall() time.Time
	// Compress returns a record batch with a codec, in a form that leaves its tokens visible.
	Compress(batch []byte, codec int8) []byte
	// Note adds a line to the story of the run.
	Note(client int, text string)
	// Violated ends the run with a finding of the ledger.
	Violated(format string, args ...any)
}

// Kafka is a client that has not logged in, and so is a super user who sees stored names.
type Kafka interface {
	// Ask sends a request to any broker, and returns the response or nil.
	Ask(kmsg.Request) kmsg.Response
	// AskLeader and AskCoordinator are Ask for the requests of share groups.
	AskLeader(topic string, partition int32, req kmsg.Request) kmsg.Response
	AskCoordinator(req *kmsg.ShareGroupHeartbeatRequest) bool
	// Call sends a request to its leader or coordinator, and returns the response if it has no error. It fails the run
	// for an error code that neither a fault nor the end of a transaction explains, unless that is allowed.
	Call(req kmsg.Request, retries int, allowed ...int16) kmsg.Response
}

// Run is what the clients of one world share.
type Run struct {
	w        World
	settings Settings
	wire     *queueclient.Run
	spaces   []*space
	users    []*user // the first is the usual one

	setUpSteps int // that are done
	settingUp  bool
	ready      bool
	healedAt   int64
	healed     bool // the faults have ended, and the settings no longer change

	transactionalIDs []string
	shareSessions    int
	decoder          *batch.Decoder
	pulls            pullLedger
}

// space is the shared topic of one tenant, or of the users without one.
type space struct {
	ledger
	tenant string
	// partitions are confirmed, and wanted have been asked for.
	partitions, wanted int32
	positions          map[int32]int64 // of the Kafka consumer
	lastWriters        []protocol      // that have written since the faults
}

func (s *space) stored() string { return storedName(s.tenant, s.topic) }

// user is whom a client acts as.
type user struct {
	*space
	login  *queueclient.Login // nil for an anonymous one
	denied bool               // no ACL allows it anything
}

// NewRun returns a run whose topic and users do not exist yet.
func NewRun(w World, s Settings) *Run {
	r := &Run{w: w, settings: s, wire: queueclient.NewBareRun(w), decoder: batch.NewDecoder(fetchBytes)}
	switch s.access {
	case anonymous:
		r.users = []*user{{space: r.addSpace("")}}
	case withACLs:
		shared := r.addSpace("")
		r.users = []*user{{shared, r.newLogin("member"), false}, {shared, r.newLogin("stranger"), true}}
	case withTenants:
		for _, name := range []string{firstTenant, secondTenant} {
			r.users = append(r.users, &user{space: r.addSpace(name), login: r.newLogin("user-of-" + name)})
		}
	}
	return r
}

func (r *Run) addSpace(tenant string) *space {
	s := &space{
		ledger: ledger{topic: r.settings.topic, compacted: r.settings.compacted, clockError: r.clockError},
		tenant: tenant, partitions: r.settings.partitions, wanted: r.settings.partitions, positions: map[int32]int64{},
	}
	r.spaces = append(r.spaces, s)
	return s
}

func (r *Run) newLogin(name string) *queueclient.Login {
	return &queueclient.Login{User: name, Password: password, Wall: r.w.Wall}
}

func (r *Run) clockError(since int64) time.Duration {
	ahead, behind := r.w.ClockError(since)
	return ahead + behind
}

// Ready reports whether the topic and its users exist, which shows that the cluster has the feature level.
func (r *Run) Ready() bool { return r.ready }

// throttles reports whether a quota may delay or refuse the clients' requests.
func (r *Run) throttles() bool {
	return r.settings.byteRate > 0 && (!r.healed || r.w.Now() < r.healedAt+int64(throttleMax))
}

// Client is one application, which speaks every protocol.
type Client struct {
	*Run
	queueclient.Task
	kafka   Kafka
	id      int
	began   int64 // its operation
	as      *session
	session []*session // by user
	// awaited is set while the client is a waiting reader, and reports whether its message has arrived.
	awaited func() bool
	// lostUnlocks is part of its remoting client id, because an unlock without a response may undo a later lock.
	lostUnlocks int
}

// session is the connections of a client as one user.
type session struct {
	*user
	sqs, mns, rocketMQ *queueclient.Client
	remoting           *queueclient.Client
	amqp               *queueclient.AMQPClient
	devices            []*mqttclient.Device
	mqttBroker         int
	mqttHistory        msgcheck.MQTTHistory // which devices need, and nothing checks
}

// NewClient returns a client that begins at the n-th broker. n must be its own.
func (r *Run) NewClient(n int) *Client {
	c := &Client{Run: r, id: n}
	for _, u := range r.users {
		c.session = append(c.session, &session{
			user: u, sqs: r.wire.NewClient(n), mns: r.wire.NewClient(n + 1), rocketMQ: r.wire.NewClient(n + 2),
			amqp: r.wire.NewAMQPClient(n + 3), mqttBroker: n + 4, remoting: r.wire.NewClient(n),
		})
	}
	return c
}

func (s *session) queueClients() []*queueclient.Client {
	return []*queueclient.Client{s.sqs, s.mns, s.rocketMQ, s.amqp.Client, s.remoting}
}

// Begin precedes each operation.
func (c *Client) Begin(task queueclient.Task, kafka Kafka) {
	c.Task, c.kafka, c.began, c.as = task, kafka, c.w.Now(), c.session[0]
	for _, s := range c.session {
		for _, k := range s.queueClients() {
			k.Task, k.Login = task, s.login
		}
	}
}

// Close hangs up.
func (c *Client) Close() {
	for _, s := range c.session {
		s.amqp.Close()
		for _, k := range s.queueClients() {
			k.Close()
		}
		for _, d := range s.devices {
			d.Drop()
		}
	}
}

func (c *Client) oneIn(n int) bool { return c.Rand.IntN(n) == 0 }

// releases decides whether a consumer gives its messages back, so that one of another protocol gets them too.
func (c *Client) releases() bool { return !c.healed && c.oneIn(3) }

// pause reports whether the client may go on.
func (c *Client) pause(d time.Duration) bool { return c.Host.Sleep(c.Scope, d) == nil }

// prepare reports whether the run is set up, and chooses the user and the brokers of an operation.
func (c *Client) prepare() bool {
	for until := c.Host.Now().Add(c.Patience); !c.setUp(); {
		if c.Host.Now() >= until || !c.pause(200*time.Millisecond) {
			return false
		}
	}
	c.as = c.session[0]
	if c.oneIn(5) {
		c.as = c.session[len(c.session)-1]
	}
	pick(c.Rand, c.as.sqs, c.as.mns, c.as.rocketMQ).Roam()
	c.as.mqttBroker += c.Rand.IntN(2)
	return true
}

// Write sends some messages over any protocol.
func (c *Client) Write() {
	if c.prepare() {
		c.write(pick(c.Rand, append(c.settings.writers(), kafka, kafka)...))
	}
}

// write reports whether a message was confirmed.
func (c *Client) write(writer protocol) bool {
	if c.as.denied && writer == kafka {
		return false
	}
	messages := make([]*message, pick(c.Rand, 1, 1, 3))
	for i := range messages {
		v := c.NextValue()
		messages[i] = &message{
			content: c.drawContent(writer, c.Body(v, c.Rand.IntN(100))), value: v, writer: writer,
			outcome: check.Failed, sentAt: c.w.Now(), appendedBy: check.NoReturn,
		}
		c.as.add(messages[i])
	}
	map[protocol]func([]*message){
		kafka: c.writeKafka, mqtt: c.writeMQTT, amqp: c.writeAMQP, sqs: c.writeSQS, mns: c.writeMNS,
		rocketMQ: c.writeRocketMQ,
	}[writer](messages)
	return slices.ContainsFunc(messages, func(m *message) bool { return m.outcome == check.OK })
}

// note records the outcome of messages. It is Unknown from just before they are sent.
func (c *Client) note(outcome check.Outcome, messages ...*message) {
	for _, m := range messages {
		c.w.Note(c.id, fmt.Sprintf("sends %s to %s over %s: %s", m.value, c.as.stored(), m.writer, outcome))
		switch {
		case c.as.denied: // nobody may read it, whatever the response
		case outcome == check.Failed && len(m.readBy) > 0:
			c.w.Violated("%s was refused after it had been read", m)
		case outcome == check.OK:
			m.outcome, m.appendedBy = outcome, c.w.Now()
			c.w.Confirmed(c.as.stored(), m.value)
		default:
			m.outcome = outcome
		}
	}
}

// Read receives some messages for any audience.
func (c *Client) Read() {
	if c.prepare() {
		c.read(pick(c.Rand, append(c.settings.readers(), kafkaConsumer, queueConsumers, queueConsumers)...))
	}
}

func (c *Client) read(by audience) {
	switch by {
	case kafkaConsumer:
		_ = c.fetch(c.as.positions, map[check.Value]bool{}) // the next one goes on from there
	case kafkaShare:
		c.readShare()
	case queueConsumers:
		pick(c.Rand, c.readSQS, c.readMNS, c.readAMQP)()
	case wholeGroup, taggedGroup:
		c.readRocketMQ(by)
	case mqttSession, mqttShare:
		c.readMQTT(by)
	}
}

// received has the ledger check a delivery. It returns the message, or nil.
func (c *Client) received(by audience, reader protocol, got content) *message {
	v, known := c.ValueIn([]byte(got.body))
	if !known {
		v, _ = c.ValueIn([]byte(got.headers[tokenHeader])) // the ledger has no message for 0
	}
	c.w.Note(c.id, fmt.Sprintf("receives %s from %s over %s, for %s", v, c.as.stored(), reader, by))
	m, err := c.as.read(by, reader, v, got)
	if err != nil {
		c.w.Violated("%s of %s got a message over %s: %w", by, c.as.stored(), reader, err)
		return nil
	}
	count := func(work string, done bool) {
		if done && reader != m.writer {
			c.w.Count(work)
		}
	}
	count(WorkCrossed, true)
	count(WorkCompressed, m.compressed)
	count(WorkTenants, c.as.tenant != "")
	count(WorkGrown, m.place != nil && m.place.partition >= c.settings.partitions)
	return m
}

// expect reports whether a request has succeeded. It fails the run if the request was refused with another code than
// those allowed, or was not denied to a user without rights.
func (c *Client) expect(what string, r queueclient.Reply, allowed ...string) bool {
	switch {
	case r.Code == "" && r.Outcome != check.OK, c.isMisdated(r):
	case c.throttles() && slices.Contains(throttledCodes, r.Code):
		c.w.Count(WorkThrottled)
	case c.as.denied && slices.Contains([]string{"AccessDenied", "FORBIDDEN", "ACCESS_REFUSED"}, r.Code):
		c.w.Count(WorkDenied)
	case c.as.denied:
		c.w.Violated("%s was not denied to a user without rights: %+v", what, r)
	case r.Code != "" && !slices.Contains(allowed, r.Code):
		c.w.Fail("%s in %s was refused: %+v", what, c.as.stored(), r)
	}
	return r.Outcome == check.OK
}

// isMisdated reports whether a broker has refused a signature because its clock is wrong.
func (c *Client) isMisdated(r queueclient.Reply) bool {
	return slices.Contains([]string{"SignatureDoesNotMatch", "TimeExpired", "UNAUTHORIZED"}, r.Code) &&
		c.clockError(c.began) > signatureSkewMax
}
