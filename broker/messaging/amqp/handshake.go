package amqp

import (
	"bytes"
	"cmp"
	"errors"
	"math"
	"time"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/sasl"
	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
)

// What the broker proposes, as RabbitMQ does. A client may choose any heartbeat, and less of the others.
const (
	channelMax       = 2047
	frameMax         = 128 << 10
	defaultHeartbeat = time.Minute
)

// rabbitVersion is the version of RabbitMQ whose behavior weir follows. Clients parse it to decide which features to
// use.
const rabbitVersion = "4.2.0"

func serverProperties() wire.Table {
	var capabilities wire.Table
	for _, name := range []string{
		"publisher_confirms", "basic.nack", "consumer_cancel_notify", "authentication_failure_close", "per_consumer_qos",
		"direct_reply_to", "exchange_exchange_bindings",
	} {
		capabilities = capabilities.With(name, wire.True())
	}
	return wire.Table{}.With("product", wire.String("weir")).With("version", wire.String(rabbitVersion)).
		With("platform", wire.String("Go")).With("capabilities", capabilities.Value())
}

func (c *conn) handshake() error {
	c.in.limit = c.s.h.Now().Add(access.LoginTimeout)
	header, err := c.in.peek(len(wire.ProtocolHeader))
	if err != nil {
		return errLost
	}
	c.in.unread = c.in.unread[len(header):]
	if string(header) != wire.ProtocolHeader {
		c.logFailure(errors.New("the client does not speak AMQP 0-9-1, or it expects TLS"))
		c.locked(func() { c.out.queue([]byte(wire.ProtocolHeader)) })
		return errLost
	}
	if c.Suspended() { // before connection.start: clients take a later refusal for a wrong password, and give up
		return errSuspended
	}
	c.client = c.Identify()
	mechanisms := "PLAIN AMQPLAIN"
	if c.client.Principal != access.Anonymous {
		mechanisms += " EXTERNAL"
	}
	if !c.Listener.Security.RequiresLogin() {
		mechanisms += " ANONYMOUS"
	}
	c.send(0, &wire.Method{ID: wire.ConnectionStart, Args: serverProperties(), Data: []byte(mechanisms)})
	if err := c.expect(wire.ConnectionStartOK, c.login); err != nil {
		return err
	}
	heartbeat := min(max(0, cmp.Or(c.s.listeners.AMQPHeartbeat, defaultHeartbeat)), math.MaxUint16*time.Second)
	c.send(0, &wire.Method{
		ID: wire.ConnectionTune, ChannelMax: channelMax, FrameMax: frameMax, Heartbeat: uint16(heartbeat / time.Second),
	})
	if err := c.expect(wire.ConnectionTuneOK, c.tune); err != nil {
		return err
	}
	return c.expect(wire.ConnectionOpen, c.open)
}

// expect reads the next method of the handshake, which must have this id, and passes it to serve.
func (c *conn) expect(id wire.MethodID, serve func(*wire.Method) error) error {
	f := wire.Frame{Type: wire.FrameHeartbeat}
	for f.Type == wire.FrameHeartbeat {
		var err error
		if f, err = c.in.next(); err != nil {
			return c.readFailure(err)
		}
	}
	c.CountRequest()
	switch m := &c.method; {
	case f.Type != wire.FrameMethod || f.Channel != 0 || m.Decode(f.Payload) != nil:
	case m.ID == id:
		return serve(m)
	case m.ID == wire.ConnectionClose:
		return errClosed
	}
	return wire.Errorf(wire.CommandInvalid, "unexpected or malformed frame while the connection opens")
}

// login serves connection.start-ok. It ignores the password on a listener that requires no login.
func (c *conn) login(m *wire.Method) error {
	capabilities := m.Args.Get("capabilities")
	accepts := func(name string) bool {
		return capabilities.Kind == wire.KindTable && wire.Table(capabilities.Data).Get(name).IsTrue()
	}
	c.notifiesCancel = accepts("consumer_cancel_notify")
	// Celery raises its prefetch for each scheduled task. Its library sets the global flag only for a server that calls
	// itself RabbitMQ.
	c.livePrefetch = string(m.Args.Get("product").Data) == "py-amqp"
	c.SetName(string(m.Args.Get("connection_name").Data))
	var user, password []byte
	switch {
	case m.Text == "PLAIN":
		_, credentials, _ := bytes.Cut(m.Data, []byte{0})
		user, password, _ = bytes.Cut(credentials, []byte{0})
	case m.Text == "AMQPLAIN":
		user, password = wire.Table(m.Data).Get("LOGIN").Data, wire.Table(m.Data).Get("PASSWORD").Data
	case m.Text == "ANONYMOUS" && !c.Listener.Security.RequiresLogin():
	case m.Text != "EXTERNAL" || c.client.Principal == access.Anonymous:
		return wire.Errorf(wire.AccessRefused, "the mechanism %.40q is not offered; use PLAIN", m.Text)
	}
	session, err := c.Login(string(user), password)
	switch {
	case errors.Is(err, sasl.ErrBusy):
		return wire.Errorf(wire.ResourceError, "%v", sasl.ErrBusy)
	case err != nil && !accepts("authentication_failure_close"): // such a client expects only the socket to close
		c.logFailure(errLogin)
		return errLost
	case err != nil:
		return wire.Errorf(wire.AccessRefused, "Login was refused using authentication mechanism %s", m.Text)
	}
	c.client, c.user = session.Client, session.Client.User()
	if c.client.Principal == access.Anonymous {
		c.user = string(user[:min(len(user), wire.ShortMax)])
	}
	c.profile.mechanism = m.Text
	c.profile.properties = keepToShow(m.Args)
	c.limitLogin(session.Lifetime)
	return nil
}

// limitLogin makes the connection end after lifetime. A lifetime of 0 is no limit.
func (c *conn) limitLogin(lifetime time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.loginUntil = 0
	if lifetime > 0 {
		c.loginUntil = c.s.h.Now().Add(lifetime)
	}
}

// updateSecret renews the login with a token or a password of the same user.
func (c *conn) updateSecret(secret []byte) error {
	session, err := c.Login(c.user, secret)
	switch {
	case errors.Is(err, sasl.ErrBusy):
		return wire.Errorf(wire.ResourceError, "%v", sasl.ErrBusy)
	case err != nil || session.Client.Principal != c.client.Principal:
		return wire.Errorf(wire.NotAllowed, "the new secret was refused; it must be valid, and of the same user")
	}
	c.limitLogin(session.Lifetime)
	c.send(0, &wire.Method{ID: wire.ConnectionUpdateSecretOK}) // also wakes the writing task, which watches loginUntil
	return nil
}

func (c *conn) tune(m *wire.Method) error {
	frames := cmp.Or(m.FrameMax, frameMax)
	switch {
	case frames < wire.FrameMin || frames > frameMax:
		return wire.Errorf(wire.NotAllowed, "frame_max is %d; it must be from %d to %d", frames, wire.FrameMin, frameMax)
	case m.ChannelMax > channelMax:
		return wire.Errorf(wire.NotAllowed, "channel_max is %d; it must be at most %d", m.ChannelMax, channelMax)
	}
	c.locked(func() {
		c.frameMax, c.channelMax = int(frames), cmp.Or(m.ChannelMax, channelMax)
		c.heartbeat = time.Duration(m.Heartbeat) * time.Second
	})
	return nil
}

func (c *conn) open(m *wire.Method) error {
	if err := c.Admit(c.client); err != nil {
		return wire.Errorf(wire.NotAllowed, "%v", err)
	}
	if err := c.enter(m.Text); err != nil {
		return err
	}
	if err := c.attribute(); err != nil {
		return err
	}
	if err := c.enlist(); err != nil {
		return err
	}
	c.owner, c.in.limit = c.bus.NewSession(), 0
	c.send(0, &wire.Method{ID: wire.ConnectionOpenOK})
	return nil
}

func (c *conn) enter(vhost string) (err error) {
	client := c.s.deps.Bus.For(c.client)
	hosts := bus.Hosts(client)
	c.vhost, err = hosts.Get(vhost)
	if err != nil { // another broker may have just created it
		if err := client.Routes().Sync(c.Scope); err != nil {
			return err
		}
		c.vhost, err = hosts.Get(vhost)
	}
	if err != nil {
		return wire.Errorf(wire.NotAllowed, "vhost %.100s not found; create it with weir vhost create", vhost)
	}
	c.sc, c.bus = c.Scope, hosts.Enter(c.vhost)
	return nil
}

// refreshHost picks up changes of the virtual host. It returns an error that ends the connection if the virtual host
// has been deleted.
func (c *conn) refreshHost() error {
	vhost, err := bus.Hosts(c.bus).Get(c.vhost.Name)
	if err != nil {
		return wire.Errorf(wire.ConnectionForced, "vhost '%s' is deleted", c.vhost.Name)
	}
	c.vhost = vhost
	return nil
}
