package mqtt_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/messaging/mqtt/mqttproto"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/harness/kafkawire"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/window"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/messaging/mqttconn"
	"github.com/weirmq/weir/sim/simnode"
)

// These tests speak MQTT 5, packet by packet, to a standalone server in virtual time.

const (
	kafkaAddr = "weir:9092"
	openAddr  = "weir:1883"
	loginAddr = "weir:8883" // the token is the user's name, and lasts a minute
	// quiet is how long a client waits for a packet.
	quiet = 20 * time.Second
)

type rig struct {
	t               *testing.T
	w               *sim.World
	server, clients *sim.Machine
	node            *node.Node
	store           sim.StoreProfile // from the next boot
	shape           func(*node.Config)
	traps           map[window.ID]func() time.Duration // each runs once, in its window, and returns a stall
}

type minuteTokens struct{ h host.Host }

func (m minuteTokens) Verify(_ context.Context, token string) (string, time.Time, error) {
	if token == "invalid" {
		return "", time.Time{}, errors.New("invalid")
	}
	return token, m.h.Wall().Add(time.Minute), nil
}

// newRig boots a server. shape may be nil.
func newRig(t *testing.T, shape func(*node.Config)) *rig {
	r := &rig{t: t, shape: shape, traps: map[window.ID]func() time.Duration{}}
	r.w = sim.New(sim.Config{Seed: 1, OnWindow: r.enter})
	t.Cleanup(func() { require.NoError(t, r.w.Close()) })
	r.server, r.clients = r.w.Machine("weir"), r.w.Machine("clients")
	r.clients.Boot(func(h host.Host, sc *host.Scope) { _ = h.Sleep(sc, 24*time.Hour) })
	r.boot()
	return r
}

func (r *rig) enter(_ *sim.Machine, name string) time.Duration {
	trap := r.traps[window.ID(name)]
	if trap == nil {
		return 0
	}
	delete(r.traps, window.ID(name))
	return trap()
}

func (r *rig) boot() {
	var err error
	r.node, err = simnode.Program{Config: r.config}.Start(r.w, r.server)
	require.NoError(r.t, err)
}

func (r *rig) config(h host.Host) node.Config {
	cfg := node.Default(64 << 20)
	cfg.Listen, cfg.Store = kafkaAddr, r.w.StoreWith(h, r.store)
	cfg.SlabBytes, cfg.WALCapacity, cfg.MetaBytes = 256<<10, 4<<20, 1<<20
	cfg.Listeners.SASL.Tokens = minuteTokens{h}
	cfg.Listeners.MQTT = []broker.Listener{{Listen: openAddr}, {
		Name: "LOGIN", Listen: loginAddr, Security: broker.Security{Mechanisms: []broker.Mechanism{broker.OAuthBearer}},
	}}
	if r.shape != nil {
		r.shape(&cfg)
	}
	return cfg
}

func (r *rig) crash() {
	r.server.KillWith(sim.LoseUnsynced)
	r.boot()
}

// do runs a script. It must use assert, not require: it is not on the test's goroutine.
func (r *rig) do(script func(*user)) {
	r.t.Helper()
	require.NoError(r.t, r.w.Do(r.clients, func(h host.Host, sc *host.Scope) error {
		script(&user{r.t, h, sc})
		return nil
	}))
	if r.t.Failed() {
		r.t.FailNow()
	}
}

type user struct {
	t  *testing.T
	h  host.Host
	sc *host.Scope
}

func (u *user) sleep(d time.Duration) { assert.NoError(u.t, u.h.Sleep(u.sc, d)) }

// kafka sends one request.
func (u *user) kafka(req kmsg.Request) kmsg.Response {
	c := u.dial(kafkaAddr)
	defer c.hangUp()
	var wire kafkawire.Client
	c.write(wire.Frame(req))
	response := req.ResponseKind()
	assert.NoError(u.t, wire.Receive(c.r, 1, response))
	return response
}

type client struct {
	*user
	conn    host.Conn
	r       *bufio.Reader
	version mqttconn.Version
}

func (u *user) dial(addr string) *client {
	conn, err := u.h.Network().Dial(u.sc, addr)
	assert.NoError(u.t, err)
	return &client{user: u, conn: conn, r: bufio.NewReader(conn), version: mqttconn.V5}
}

// hello is a CONNECT.
type hello struct {
	id, token, will string
	clean           bool
	expiry, window  int
}

// open sends a CONNECT, and leaves the response to the caller.
func (u *user) open(p hello) *client {
	connect := mqttconn.Connect{
		ClientID: p.id, Clean: p.clean, Password: p.token, SessionExpiry: uint32(p.expiry), ReceiveMaximum: uint16(p.window),
	}
	if p.will != "" {
		connect.Will = &mqttconn.Will{Topic: p.will, Payload: []byte("gone"), QoS: 1, Retain: true}
	}
	addr := openAddr
	if p.token != "" {
		addr = loginAddr
	}
	c := u.dial(addr)
	c.write(connect.Encode(c.version))
	return c
}

func (u *user) connect(p hello) *client {
	u.t.Helper()
	c := u.open(p)
	c.expect("CONNACK success")
	return c
}

func (u *user) resume(p hello) *client {
	u.t.Helper()
	c := u.open(p)
	c.expect("CONNACK success, session present")
	return c
}

func (c *client) write(data []byte) {
	_, _ = c.conn.Write(data) // the next read shows that the server has closed
}

func (c *client) hangUp() { assert.NoError(c.t, c.conn.Close()) }

func (c *client) disconnect() {
	c.t.Helper()
	c.write(mqttconn.Disconnect())
	c.expect("closed")
}

// The flags of PUBLISH.
const (
	retain = 1
	qos1   = 2
	qos2   = 4
	dup    = 8
)

func (c *client) publish(flags byte, id int, topic, payload string) {
	c.write(mqttconn.Publish{
		ID: uint16(id), Topic: topic, Payload: []byte(payload),
		QoS: (flags & (qos1 | qos2)) >> 1, Retain: flags&retain != 0, Duplicate: flags&dup != 0,
	}.Encode(c.version))
}

// store publishes with QoS 1, and waits for the acknowledgement.
func (c *client) store(flags byte, topic, payload string) {
	c.t.Helper()
	c.publish(qos1|flags, 1, topic, payload)
	c.expect("PUBACK 1")
}

func (c *client) ack(t mqttconn.Type, id int) { c.write(mqttconn.Ack(t, uint16(id))) }

func (c *client) subscribe(filter string, qos byte) {
	c.t.Helper()
	c.requestSubscription(filter, qos)
	c.expect(fmt.Sprintf("SUBACK granted QoS %d", qos))
}

func (c *client) requestSubscription(filter string, qos byte) {
	c.write(mqttconn.Subscribe{ID: 1, Filter: filter, QoS: qos}.Encode(c.version))
}

// next describes the next packet, or returns "closed" or "nothing". Spaces that pad a payload are left out.
// The number in an acknowledgement such as "PUBACK 1" is the packet identifier.
func (c *client) next() string {
	c.conn.SetDeadlines(c.h.Now().Add(quiet), 0)
	if _, err := c.r.Peek(1); errors.Is(err, host.ErrTimeout) {
		return "nothing"
	}
	p, err := c.version.Read(c.r)
	if err != nil {
		assert.NotErrorIs(c.t, err, mqttconn.ErrMalformed)
		return "closed"
	}
	switch p.Type {
	case mqttconn.TypeConnack:
		assert.LessOrEqual(c.t, p.Body[0], byte(1), "all flags but Session Present are reserved")
		if p.SessionPresent {
			return fmt.Sprintf("%v %s, session present", p.Type, reasonName(p.Code))
		}
		return fmt.Sprintf("%v %s", p.Type, reasonName(p.Code))
	case mqttconn.TypePublish:
		_, err := mqttproto.DecodePublish(mqttproto.Version(c.version), p.Flags, p.Body)
		assert.NoError(c.t, err, "the topic and the properties must be valid")
		flags := map[bool]string{true: " retained"}[p.Retain] + map[bool]string{true: " dup"}[p.Duplicate]
		return fmt.Sprintf("%s=%s q%d #%d%s", p.Topic, strings.TrimSpace(string(p.Payload)), p.QoS, p.ID, flags)
	case mqttconn.TypeSuback, mqttconn.TypeUnsuback:
		code := p.Body[len(p.Body)-1]
		if p.Type == mqttconn.TypeSuback && code < mqttconn.CodeFailure {
			return fmt.Sprintf("%v granted QoS %d", p.Type, code)
		}
		return fmt.Sprintf("%v %s", p.Type, reasonName(code))
	case mqttconn.TypeDisconnect:
		return fmt.Sprintf("%v %s", p.Type, reasonName(p.Code))
	case mqttconn.TypePingresp:
		return p.Type.String()
	}
	const idBytes = 2
	if len(p.Body) == idBytes { // an acknowledgement without a reason code
		return fmt.Sprintf("%v %d", p.Type, p.ID)
	}
	return fmt.Sprintf("%v %d %s", p.Type, p.ID, reasonName(p.Code))
}

// expect reports whether the next packets are those.
func (c *client) expect(packets ...string) bool {
	c.t.Helper()
	for _, want := range packets {
		if !assert.Equal(c.t, want, c.next()) {
			return false
		}
	}
	return true
}
