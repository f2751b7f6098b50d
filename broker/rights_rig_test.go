package broker_test

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/internal/messaging/queueing/bus"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/grpcwire/simgrpc"
	"github.com/weirmq/weir/internal/httpwire/nethttp"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
)

const guardedManagementPort = "15672"

// guarded is two brokers that enforce ACLs in every protocol. Clients that need no login are super users.
type guarded struct {
	*queues
	key     accessKey           // of the user ann
	changes []map[string]string // the attributes of each change in the log
}

func newGuarded(t *testing.T, level metadata.Level) *guarded {
	g := &guarded{}
	w := sim.New(sim.Config{Seed: 1, Hooks: sim.Hooks{OnLog: g.noteChange}})
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	r := &cluster{t: t, w: w, control: w.Machine("c0"), clients: w.Machine("clients")}
	r.clients.Boot(func(h host.Host, sc *host.Scope) { _ = h.Sleep(sc, 24*time.Hour) }) // until the world ends
	r.bootControl()
	for range 2 {
		m := r.add()
		m.shape = func(_ host.Host, cfg *broker.Config, s objectstore.Store) objectstore.Store {
			cfg.Authorization = enforcing
			cfg.Listeners = guardedListeners(m.m.Name())
			return s
		}
		r.begin(m)
		r.serves(m)
	}
	g.queues = queuesAt(r, level)
	g.do(g.via, func(c *wire) { g.key, _ = c.createKey("ann") })
	return g
}

func guardedListeners(machine string) broker.Listeners {
	open := func(port string) broker.Listener { return broker.Listener{Listen: machine + ":" + port} }
	login := func(name, port string) []broker.Listener {
		security := broker.Security{Mechanisms: []broker.Mechanism{broker.Plain}}
		return []broker.Listener{{Name: name, Listen: machine + ":" + port, Security: security}}
	}
	return broker.Listeners{
		HTTP: nethttp.Framing{}, GRPC: simgrpc.Transport{}, SASL: broker.SASL{AccessKeyRoot: "root"},
		More:           login("USERS", payingKafkaPort),
		AMQP:           login("AMQP", amqpPort),
		AMQPManagement: login("API", guardedManagementPort),
		SQS:            []broker.Listener{open(sqsPort)},
		MNS:            login("MNS", signedPort),
		MQTT:           append(login("DEVICES", payingMQTTPort), open(mqttPort)),
		RocketMQ:       append(login("GRPC", signedRocketPort), open(rocketPort)),
		Remoting:       append(login("SIGNED", signedRemotingPort), open(remotingPort)),
	}
}

func (g *guarded) noteChange(_ string, r slog.Record) {
	if r.Message != "change requested by a user" {
		return
	}
	change := map[string]string{}
	for a := range r.Attrs {
		change[a.Key] = a.Value.String()
	}
	g.changes = append(g.changes, change)
}

// rule stores ACLs in the form "allow|deny USER TYPE NAME" for all operations. A name that ends in … is a prefix.
func (c *wire) rule(list ...string) {
	for _, text := range list {
		words := strings.Fields(text)
		name, prefixed := strings.CutSuffix(words[3], "…")
		req := allowing(strings.Join([]string{words[1], "ALL", words[2], name}, " "))
		if prefixed {
			req.Creations[0].ResourcePatternType = kmsg.ACLResourcePatternTypePrefixed
		}
		if words[0] == "deny" {
			req.Creations[0].PermissionType = kmsg.ACLPermissionTypeDeny
		}
		assert.Empty(c.t, errorCodesOf(ask[kmsg.Response](c, req)))
	}
}

// scene is the clients of one broker of a guarded cluster. Its own connection is an operator's.
type scene struct {
	*wire
	g *guarded
}

func (g *guarded) play(script func(scene)) {
	g.do(g.via, func(c *wire) { script(scene{c, g}) })
}

func (s scene) wait(d time.Duration) { s.must(s.h.Sleep(s.sc, d)) }

// elsewhere returns the scene at the other broker.
func (s scene) elsewhere() scene { return scene{s.to(s.g.other(s.g.via)), s.g} }

func (s scene) annOnKafka() *wire {
	k := s.web(payingKafkaPort).wire
	assert.Zero(s.t, k.logIn("PLAIN", saslPlain(2, "ann", "pw")).ErrorCode)
	return k
}

func (s scene) annOnAMQP() amqpConn { return amqpConn{s.web(amqpPort).wire}.logIn("ann") }

func (s scene) annOnRemoting() *remoter {
	return &remoter{wire: s.rocket(signedRemotingPort).wire, key: s.g.key, id: "ann"}
}

func (s scene) annOnGRPC() *rocket {
	k := s.rocket(signedRocketPort)
	k.sign(s.g.key, s.h.Wall())
	return k
}

// asAnn runs a call of the bus on the broker, in the background.
func (s scene) asAnn(call func(bus.Client, *host.Scope)) {
	m := s.g.via
	m.on(0, func(sc *host.Scope) { call(m.b.BusWithKey("ann", s.g.key.id), sc) })
	s.wait(time.Second)
}

// hears reports whether some text arrives on a connection in time.
func (c *wire) hears(text string, within time.Duration) bool {
	c.conn.SetDeadlines(c.h.Now().Add(within), 0)
	buffer := make([]byte, 4096)
	for heard := ""; !strings.Contains(heard, text); {
		n, err := c.conn.Read(buffer)
		if err != nil {
			return false
		}
		heard += string(buffer[:n])
	}
	return true
}

// mqttDevice is a client of MQTT 5, with packets of less than 128 bytes.
type mqttDevice struct{ *web }

func mqttText(s string) string { return string([]byte{0, byte(len(s))}) + s }

// mqttWill is one with the payload "secret" for the topic jobs/a.
func mqttWill(delaySeconds byte) string {
	return string([]byte{5, 0x18, 0, 0, 0, delaySeconds}) + mqttText("jobs/a") + mqttText("secret")
}

// device connects with a session that lasts for an hour. At payingMQTTPort it is ann's.
func (s scene) device(port, id, will string) mqttDevice {
	const login, loginAndWill, expiry = "\xc0", "\xc4", "\x05\x11\x00\x00\x0e\x10"
	flags := login
	if will != "" {
		flags = loginAndWill
	}
	d := mqttDevice{s.web(port)}
	head := mqttText("MQTT") + "\x05" + flags + "\x00\x00" + expiry
	d.request(0x10, head+mqttText(id)+will+mqttText("ann")+mqttText("pw"))
	return d
}

// request reads the response without a buffer, so that hears gets all that follows.
func (d mqttDevice) request(kind byte, body string) {
	d.write(string([]byte{kind, byte(len(body))}) + body)
	d.conn.SetDeadlines(d.h.Now()+wireWait, 0)
	raw := amqpConn{d.wire}
	raw.take(int64(raw.take(2)[1]))
}

func (d mqttDevice) subscribe(filter string) mqttDevice {
	d.request(0x82, "\x00\x01\x00"+mqttText(filter)+"\x01")
	return d
}

func (d mqttDevice) publish(topic, payload string) {
	d.request(0x32, mqttText(topic)+"\x00\x01\x00"+payload)
}
