package mqtt_test

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/internal/messaging/mqtt/mqttproto"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/harness/kafkawire"
	"github.com/weirmq/weir/internal/window"
	"github.com/weirmq/weir/node"
	"github.com/weirmq/weir/sim"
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
	var started bool
	var failure error
	r.server.Boot(func(h host.Host, sc *host.Scope) {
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
		r.node, failure = node.Start(sc, h, cfg)
		started = true
		if failure == nil {
			_ = r.node.Failed(sc) // until it is killed
		}
	})
	require.NoError(r.t, r.w.Run(func() bool { return started }))
	require.NoError(r.t, failure)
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
	c.write(string(wire.Frame(req)))
	response := req.ResponseKind()
	assert.NoError(u.t, wire.Receive(c.r, 1, response))
	return response
}

type client struct {
	*user
	conn host.Conn
	r    *bufio.Reader
}

func (u *user) dial(addr string) *client {
	conn, err := u.h.Network().Dial(u.sc, addr)
	assert.NoError(u.t, err)
	return &client{user: u, conn: conn, r: bufio.NewReader(conn)}
}

// hello is a CONNECT.
type hello struct {
	id, token, will string
	clean           bool
	expiry, window  int
}

func number(n int) string  { return string(binary.BigEndian.AppendUint16(nil, uint16(n))) }
func text(s string) string { return number(len(s)) + s }

// open sends a CONNECT, and leaves the response to the caller.
func (u *user) open(p hello) *client {
	addr, flags, tail := openAddr, byte(0), text(p.id)
	properties := "\x11\x00\x00" + number(p.expiry)
	if p.window > 0 {
		properties += "\x21" + number(p.window)
	}
	if p.clean {
		flags |= 0x02
	}
	if p.will != "" {
		flags |= 0x2c // retained, with QoS 1
		tail += "\x00" + text(p.will) + text("gone")
	}
	if p.token != "" {
		addr, flags, tail = loginAddr, flags|0x40, tail+text(p.token)
	}
	c := u.dial(addr)
	c.send(0x10, text("MQTT")+string([]byte{5, flags, 0, 0, byte(len(properties))})+properties+tail)
	return c
}

func (u *user) connect(p hello) *client {
	u.t.Helper()
	c := u.open(p)
	c.expect("CONNACK 00 00")
	return c
}

func (u *user) resume(p hello) *client {
	u.t.Helper()
	c := u.open(p)
	c.expect("CONNACK 01 00")
	return c
}

func (c *client) write(data string) {
	_, _ = c.conn.Write([]byte(data)) // the next read shows that the server has closed
}

func (c *client) send(first byte, body string) {
	c.write(string(binary.AppendUvarint([]byte{first}, uint64(len(body)))) + body)
}

func (c *client) hangUp() { assert.NoError(c.t, c.conn.Close()) }

func (c *client) disconnect() {
	c.t.Helper()
	c.send(0xe0, "")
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
	head := text(topic)
	if id > 0 {
		head += number(id)
	}
	c.send(0x30|flags, head+"\x00"+payload)
}

// store publishes with QoS 1, and waits for the acknowledgement.
func (c *client) store(flags byte, topic, payload string) {
	c.t.Helper()
	c.publish(qos1|flags, 1, topic, payload)
	c.expect("PUBACK 1")
}

func (c *client) ack(t mqttproto.Type, id int) {
	c.write(string(mqttproto.Encoder{}.AppendAck(nil, mqttproto.Ack{Type: t, ID: uint16(id)})))
}

func (c *client) subscribe(filter string, qos byte) {
	c.t.Helper()
	c.requestSubscription(filter, qos)
	c.expect(fmt.Sprintf("SUBACK %02x", qos))
}

func (c *client) requestSubscription(filter string, qos byte) {
	c.send(0x82, number(1)+"\x00"+text(filter)+string([]byte{qos}))
}

// next describes the next packet, or returns "closed" or "nothing". Spaces that pad a payload are left out.
func (c *client) next() string {
	c.conn.SetDeadlines(c.h.Now().Add(quiet), 0)
	h, err := mqttproto.ReadHeader(c.r)
	if errors.Is(err, host.ErrTimeout) {
		return "nothing"
	}
	body := make([]byte, h.Length)
	if _, bodyErr := io.ReadFull(c.r, body); err != nil || bodyErr != nil {
		return "closed"
	}
	const names = "- - CONNACK PUBLISH PUBACK PUBREC PUBREL PUBCOMP - SUBACK - UNSUBACK - PINGRESP DISCONNECT"
	name := strings.Fields(names)[h.Type]
	switch h.Type {
	case mqttproto.TypeConnack:
		return fmt.Sprintf("%s % x", name, body[:2])
	case mqttproto.TypePublish:
		p, err := mqttproto.DecodePublish(mqttproto.V5, h.Flags, body)
		assert.NoError(c.t, err)
		flags := map[bool]string{true: " retained"}[p.Retain] + map[bool]string{true: " dup"}[p.Duplicate]
		return fmt.Sprintf("%s=%s q%d #%d%s", p.Topic, strings.TrimSpace(string(p.Payload)), p.QoS, p.ID, flags)
	case mqttproto.TypeSuback, mqttproto.TypeUnsuback:
		return fmt.Sprintf("%s %02x", name, body[len(body)-1])
	case mqttproto.TypeDisconnect:
		return fmt.Sprintf("%s %02x", name, body[0])
	case mqttproto.TypePingresp:
		return name
	}
	return strings.TrimSpace(fmt.Sprintf("%s %d %x", name, binary.BigEndian.Uint16(body), body[2:min(3, len(body))]))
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
