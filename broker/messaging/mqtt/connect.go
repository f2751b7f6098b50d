package mqtt

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/access/sasl"
	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/mqtt/mqttproto"
	"github.com/weirmq/weir/broker/messaging/mqtt/mqttsession"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/transfer"
)

const (
	// connectTimeout is how long a client waits for CONNACK at most. Clients give up soon, and a connection that took
	// the session much later would take it from their next one.
	connectTimeout   = 15 * time.Second
	clientIDBytesMax = 1024
	// sessionExpiryMax is the longest session expiry, in seconds. It also applies to persistent sessions of MQTT 3.1.1, so
	// that those of retired devices do not pile up.
	sessionExpiryMax = 30 * 24 * 60 * 60
)

// resource returns the ACL resource of an MQTT topic or a client identifier.
func (c *conn) resource(name string) string {
	return string(c.client.Namespace) + acl.MQTTPrefix + name
}

// connect serves the CONNECT packet.
func (c *conn) connect() error {
	c.transport.limit = c.s.h.Now().Add(access.LoginTimeout)
	if err := c.transport.open(); err != nil {
		return err
	}
	p, err := c.readConnect()
	if err != nil {
		return err
	}
	if err := c.Admit(c.client); errors.Is(err, access.ErrTenantLimit) {
		return &mqttproto.Error{Code: mqttproto.QuotaExceeded, Reason: err.Error()}
	} else if err != nil {
		return &mqttproto.Error{Code: mqttproto.NotAuthorized, Reason: err.Error()}
	}
	ack, err := c.negotiate(&p)
	c.transport.limit = 0
	// MQTT lets a client be silent for one and a half times its keep-alive interval.
	c.transport.patience = time.Duration(cmp.Or(ack.KeepAlive, p.KeepAlive)) * 1500 * time.Millisecond
	if err != nil {
		return err
	}
	sc, cancel := c.Scope.Child(c.s.h.Now().Add(connectTimeout))
	defer cancel()
	if ack.SessionPresent, err = c.openSession(sc, &p); err != nil {
		return unavailable(err)
	}
	ack.SessionPresent = ack.SessionPresent && !c.legacy // MQTT 3.1 has no such flag
	ack.PacketMax = uint32(c.packetMax)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.reason != nil {
		return c.reason
	}
	c.accepted.Store(true)
	c.hub.stats.clients.Add(1)
	c.hub.stats.connects.Add(1)
	c.serving, c.discardWill = true, false
	c.out.responses = c.encoder.AppendConnack(c.out.responses, ack)
	c.out.wake()
	return nil
}

// readConnect reads the first packet and authenticates the client.
func (c *conn) readConnect() (p mqttproto.Connect, _ error) {
	t := &c.transport
	h, err := mqttproto.ReadHeader(t.packets)
	if err != nil {
		return p, err
	}
	c.CountRequest()
	if h.Type != mqttproto.TypeConnect {
		return p, mqttproto.Errorf(mqttproto.ProtocolError, "the first packet is not an MQTT CONNECT")
	}
	// The body begins with two bytes of length, the protocol's name and the version, which a refusal has to match.
	prefix, err := t.readBody(min(h.Length, len("..MQTT5")))
	if err != nil {
		return p, err
	}
	c.encoder = mqttproto.Encoder{Version: mqttproto.ConnectVersion(prefix), PacketMax: mqttproto.PacketBytesMax}
	if h.Length > access.LoginBytesMax {
		return p, mqttproto.Errorf(mqttproto.TooLarge, "CONNECT has more than %d bytes", access.LoginBytesMax)
	}
	sc, cancel := c.Scope.Child(t.limit)
	defer cancel()
	hold := c.LoginHold()
	defer hold.Release()
	body, err := hold.Read(sc, io.MultiReader(bytes.NewReader(prefix), t.packets), transfer.Body{Size: h.Length})
	if errors.Is(err, transfer.ErrNoRoom) {
		return p, unavailable(sasl.ErrBusy)
	}
	if err != nil {
		return p, err
	}
	if p, err = mqttproto.DecodeConnect(body); err != nil {
		return p, err
	}
	if c.Suspended() {
		return p, errSuspended
	}
	return p, c.login(&p)
}

// login sets c.client. A listener that requires no login ignores the credentials.
func (c *conn) login(p *mqttproto.Connect) error {
	if c.Listener.Security.RequiresLogin() && len(p.Password) == 0 {
		return mqttproto.Errorf(mqttproto.NotAuthorized, "this listener requires a user name and password, or a token")
	}
	session, err := c.Login(p.User, p.Password)
	if err != nil {
		if errors.Is(err, sasl.ErrBusy) {
			return unavailable(sasl.ErrBusy)
		}
		return mqttproto.Errorf(mqttproto.BadCredentials, "invalid user name, password or token")
	}
	c.client = session.Client
	if session.Lifetime > 0 {
		c.loginUntil = c.s.h.Now().Add(session.Lifetime)
	}
	return nil
}

// negotiate applies the client's parameters and authorizes it.
func (c *conn) negotiate(p *mqttproto.Connect) (mqttproto.Connack, error) {
	ack := mqttproto.Connack{ReceiveMax: receiveMax, AliasMax: aliasesMax}
	c.encoder.PacketMax = int(min(cmp.Or(p.PacketMax, mqttproto.PacketBytesMax), mqttproto.PacketBytesMax))
	c.terse, c.legacy, c.bridge = p.NoProblemInfo, p.Legacy, p.Bridge
	c.out.window = int(min(cmp.Or(p.ReceiveMax, flightsMax), flightsMax))
	// A client of an earlier version cannot be told, and would be disconnected although it keeps to its own interval.
	longest := uint16(min(max(0, c.s.deps.KeepAliveMax/time.Second), math.MaxUint16))
	if p.Version == mqttproto.V5 && (p.KeepAlive == 0 || p.KeepAlive > longest) {
		ack.KeepAlive = longest
	}
	c.expiry = min(p.SessionExpiry, sessionExpiryMax)
	if p.SessionExpiry > sessionExpiryMax {
		ack.SessionExpiry = sessionExpiryMax
	}
	if p.Version == mqttproto.V311 && !p.CleanStart {
		c.expiry = sessionExpiryMax
	}
	c.persistent, c.finalExpiry = c.expiry > 0, c.expiry
	switch {
	case len(p.ClientID) > clientIDBytesMax:
		return ack, mqttproto.Errorf(mqttproto.BadClientID, "the client identifier exceeds %d bytes", clientIDBytesMax)
	case p.ClientID == "" && p.Version == mqttproto.V311 && !p.CleanStart:
		return ack, mqttproto.Errorf(mqttproto.BadClientID, "a persistent session needs a client identifier")
	case p.ClientID == "" && p.Legacy:
		return ack, mqttproto.Errorf(mqttproto.BadClientID, "MQTT 3.1 needs a client identifier")
	case p.ClientID == "":
		ack.AssignedID = "weir-" + hex.EncodeToString(c.s.deps.Member.NewID())
	}
	c.clientID = cmp.Or(p.ClientID, ack.AssignedID)
	c.client = c.client.WithID(c.clientID)
	c.SetName(c.clientID)
	c.sessionKey = mqttsession.Key(c.client.Namespace, c.clientID)
	tenant, user := clientmem.OwnerOf(c.client.Namespace), clientmem.OwnerOf(c.client.Principal)
	c.state, c.delivering = c.s.state.For(tenant, user), c.s.deliveries.share.For(tenant, user)
	c.requests = c.s.deps.Gateway.Memory.For(c.client)
	if c.client.Principal != access.Anonymous {
		c.user = user
	}
	// A session that nobody else can name and that ends with the connection needs no permission.
	if p.ClientID != "" || c.persistent {
		if err := c.client.Authorize("MQTT CONNECT", acl.Read, acl.Group, c.resource(c.clientID)); err != nil {
			return ack, &mqttproto.Error{Code: mqttproto.NotAuthorized, Reason: err.Error()}
		}
		c.unwatch = c.client.Watch("MQTT CONNECT", c.revoke, access.ReadGroup(c.resource(c.clientID)))
	}
	return ack, nil
}

// revoke ends the connection of a client that has lost the right to its session. A stored session keeps its messages.
func (c *conn) revoke(_ *host.Scope, denial error) {
	c.end(&mqttproto.Error{Code: mqttproto.NotAuthorized, Reason: denial.Error()})
}

// openSession takes the session from any other connection, and reports whether it existed.
func (c *conn) openSession(sc *host.Scope, p *mqttproto.Connect) (present bool, err error) {
	s := c.s
	c.hub, err = s.openHub(sc, c.client.Namespace)
	if errors.Is(err, replica.ErrPolicy) && c.client.Namespace != "" {
		return false, &mqttproto.Error{Code: mqttproto.QuotaExceeded, Reason: err.Error()}
	}
	if err != nil {
		return false, err
	}
	c.packetMax = s.logs.packetBytesMax(c.hub.layout)
	if p.Will != nil {
		if refusal := c.checkTopic(p.Will.Topic); refusal != nil { // see inbox.canRefuse
			c.noteDropped(refusal)
			p.Will = nil
		}
	}
	command, err := c.connectCommand(sc, p)
	if err != nil {
		return false, err
	}
	if previous := s.add(c); previous != nil {
		previous.evict(sc)
	}
	if p.ClientID == "" && !c.persistent && p.Will == nil {
		return false, nil
	}
	stored, err := c.saver.connect(sc, command)
	if err != nil || stored == nil || !stored.Resumed {
		return false, err
	}
	err = c.feed.resume(sc, stored)
	if errors.Is(err, errSessionLapsed) {
		return false, c.restartSession(sc, command)
	}
	c.in.resume(stored.Received)
	return true, err
}

// restartSession replaces the connection's session with an empty one, so that the client learns of the gap.
func (c *conn) restartSession(sc *host.Scope, connect *mqttsession.Command) error {
	s := c.s
	s.warn("ending an MQTT session; raise retention.ms of the topic "+MessageTopic,
		"client_id", fmt.Sprintf("%.100s", c.clientID), "reason", errSessionLapsed)
	result, err := s.owner.call(sc,
		&mqttsession.Command{Kind: mqttsession.Disconnect, Client: c.sessionKey, Holder: c.holder, Clean: true})
	if err != nil {
		return err
	}
	if result.Verdict != mqttsession.Done {
		return errTakenOver
	}
	s.mu.Lock()
	c.holder.Conn = s.lastConn.Add(1) // or a late copy of that command would end the new session
	s.mu.Unlock()
	connect.Holder = c.holder
	stored, err := c.saver.connect(sc, connect)
	if err == nil && stored != nil && stored.Resumed {
		return errTakenOver
	}
	return err
}

func (c *conn) connectCommand(sc *host.Scope, p *mqttproto.Connect) (*mqttsession.Command, error) {
	member := c.s.deps.Member
	c.holder.ID, c.holder.Epoch, c.holder.Conn = member.NodeID, member.Epoch, c.s.lastConn.Add(1)
	command := &mqttsession.Command{
		Kind: mqttsession.Connect, Client: c.sessionKey, Holder: c.holder, Clean: p.CleanStart, Expiry: c.expiry,
		User: c.client.Principal,
	}
	if p.Will == nil {
		return command, nil
	}
	if p.Will.Retain {
		if refusal := c.hub.retained.admit(sc, p.Will, retainedOwner(c.user, c.clientID)); refusal != nil {
			return nil, refusal
		}
	}
	c.willTopic = p.Will.Topic
	c.Pin()
	command.Will = &mqttsession.Will{Delay: p.WillDelay, Author: c.willAuthor()}
	command.Will.Record, command.Will.Retain = newRecord(p.Will, c.clientID, c.user), p.Will.Retain
	if refusal := c.s.logs.checkSize(c.hub.layout, &command.Will.Message); refusal != nil {
		return nil, refusal
	}
	return command, nil
}
