package remoting

import (
	"bufio"
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"errors"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/quota"
	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/internal/frontend"
	wire "github.com/weirmq/weir/broker/messaging/remoting/remotingwire"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/transfer"
)

const (
	readBytes = 8 << 10
	// silenceMax is how long a connection may send nothing, as in RocketMQ. Clients send a heartbeat every 30 s, and the
	// queues of a dead member stay unread until its connection is closed.
	silenceMax = 2 * time.Minute
	// smallBytes is what a call holds without request memory, and callBytes adds the stack of its task.
	smallBytes = 8 << 10
	callBytes  = smallBytes + 8<<10
	// detachedBytes is what a send holds without its task, besides its header and its messages.
	detachedBytes = 2 << 10
	// headerGrowth is how many times its size a header takes while its send is being stored.
	headerGrowth = 4
	// callsAdmitted is how many pulls a connection may have in progress even if the memory for calls is full. It may have
	// the same number of other calls.
	callsAdmitted = 8
	// Calls other than pulls leave 1/pullsPart of the memory for calls free. When they reach that limit, reading merely
	// pauses, whereas a pull that finds no memory is refused.
	pullsPart = 4
)

var errHungUp = errors.New("the connection has ended")

// readAll is the reading task.
func (c *conn) readAll() {
	c.header = c.nc.LoginHold()
	c.sender = c.nc.NewPeer(transfer.Patience)
	in, loginBy := bufio.NewReaderSize(c.nc, readBytes), c.h.Now().Add(access.LoginTimeout)
	for {
		c.await(c.polls, func() bool { return c.out.bytes < outputBytesMax })
		if !hasWholeFrame(in) {
			c.renewReadDeadline(loginBy)
		}
		err := c.readRequest(in)
		if err != nil && !errors.Is(err, errHungUp) {
			c.nc.Counters.Errors.Add(1)
			c.warn("closing a connection that does not speak the remoting protocol; gRPC clients need --rocketmq-listen", err)
		}
		if err != nil {
			return
		}
	}
}

// hasWholeFrame reports whether the next request can be read without the socket.
func hasWholeFrame(in *bufio.Reader) bool {
	if in.Buffered() < wire.PrefixBytes {
		return false
	}
	prefix, err := peekPrefix(in)
	return err == nil && in.Buffered() >= wire.PrefixBytes+prefix.HeaderBytes+prefix.BodyBytes
}

func peekPrefix(in *bufio.Reader) (wire.Prefix, error) {
	start, err := in.Peek(wire.PrefixBytes)
	if err != nil {
		return wire.Prefix{}, errHungUp
	}
	return wire.DecodePrefix([wire.PrefixBytes]byte(start))
}

// takeBuffered reads n bytes that are in the buffer already, which cannot fail. They are valid until the next read.
func takeBuffered(in *bufio.Reader, n int) []byte {
	b, _ := in.Peek(n)
	_, _ = in.Discard(n)
	return b
}

func (c *conn) renewReadDeadline(loginBy host.Time) {
	deadline := c.h.Now().Add(min(silenceMax, c.s.Topics.AppliedSettings().Duration(clustersettings.ConnectionIdle)))
	if c.nc.Client() == nil && c.nc.Listener.Security.RequiresLogin() {
		deadline = loginBy
	}
	c.setDeadline(&c.readBy, deadline)
}

// readRequest starts or refuses a call. After an error the connection is of no further use.
func (c *conn) readRequest(in *bufio.Reader) error {
	prefix, err := peekPrefix(in)
	if c.polls.Err() != nil {
		return errHungUp
	}
	if err != nil {
		return err
	}
	if !c.nc.BeginRequest() {
		return errHungUp
	}
	defer c.nc.EndRequest()
	takeBuffered(in, wire.PrefixBytes)
	frame, err := c.readHeader(in, prefix)
	if err != nil {
		return err
	}
	if frame.Flags&wire.IsOneWay != 0 { // the client would not notice that the next one is lost
		c.nc.Pin()
	}
	k := &call{c: c, s: c.s, request: frame, op: operations[frame.Code], unread: prefix.BodyBytes}
	k.sc, k.cancel = c.calls.Child(c.h.Now().Add(callMax + transferTime(prefix.BodyBytes)))
	err = admission{k}.admit(in, prefix.HeaderBytes)
	c.nc.CountRequest()
	if err == nil {
		k.start()
		return nil
	}
	k.finish(err)
	if errors.Is(err, errHungUp) || errors.Is(err, access.ErrTenantLimit) {
		return errHungUp
	}
	if _, err := in.Discard(k.unread); err != nil {
		return errHungUp
	}
	return nil
}

func (c *conn) readHeader(in *bufio.Reader, prefix wire.Prefix) (*wire.Frame, error) {
	if prefix.HeaderBytes <= in.Buffered() {
		return wire.DecodeHeader(prefix.Encoding, takeBuffered(in, prefix.HeaderBytes))
	}
	defer c.header.Release()
	header, err := c.header.Read(c.polls, in, transfer.Body{Size: prefix.HeaderBytes, Free: smallBytes, Wait: waitMax})
	if errors.Is(err, transfer.ErrNoRoom) {
		c.warn("closing a remoting connection with a large header", errBusy)
	}
	if err != nil {
		return nil, errHungUp
	}
	return wire.DecodeHeader(prefix.Encoding, header)
}

// admission has the steps of a call that run in the reading task, before the call starts.
type admission struct{ *call }

// admit does all that must happen in the order of the connection's requests.
func (k admission) admit(in *bufio.Reader, headerBytes int) error {
	client, secret, err := k.claimedClient()
	switch {
	case err != nil:
		return err
	case k.op.run == nil || k.request.Flags&wire.IsResponse != 0:
		return refuse(wire.RequestCodeNotSupported, "weir does not support request code %d", k.request.Code)
	case k.unread > k.op.body.bytesMax:
		return refuse(wire.MessageIllegal, "the request's body has %d bytes; the limit is %d", k.unread, k.op.body.bytesMax)
	}
	k.memory = k.s.Gateway.Memory.For(client)
	if err := k.readBody(in, client); err != nil {
		return err
	}
	if err := k.logIn(client, secret); err != nil {
		return err
	}
	if err := k.awaitQuota(quota.Request); err != nil {
		return err
	}
	if k.op.body != messageBody { // the bus charges sends
		client.ChargeRequest(headerBytes + len(k.request.Body))
	}
	if err := k.enter(int64(callBytes + headerBytes)); err != nil || k.op.inOrder == nil {
		return err
	}
	return k.op.inOrder(k.call)
}

// claimedClient returns who the request says that it is from, and the secret with which it must be signed.
func (k admission) claimedClient() (_ *access.Client, secret string, _ error) {
	nc := k.c.nc
	client := nc.Client()
	if client == nil {
		client = nc.Identify()
	}
	if !nc.Listener.Security.RequiresLogin() {
		return client, "", nil
	}
	id := k.request.Fields.Get("AccessKey")
	if id == "" {
		return nil, "", k.failLogin("this listener requires requests that are signed with an access key; " +
			"weir user key create makes one")
	}
	user, secret, err := k.s.Gateway.Access.Keys.Lookup(k.sc, id)
	if errors.Is(err, access.ErrNoCredential) {
		return nil, "", k.failLogin("%.40q: %s", id, err)
	}
	if err == nil {
		client = client.WithKey(user, id)
	}
	return client, secret, err
}

func (k admission) failLogin(format string, args ...any) error {
	err := refuse(wire.NoPermission, format, args...)
	k.c.nc.LogLoginFailure(err)
	return err
}

// logIn verifies the signature, which covers the values of the fields and the body.
func (k admission) logIn(client *access.Client, secret string) error {
	c, fields := k.c, k.request.Fields
	if c.nc.Listener.Security.RequiresLogin() {
		mac := hmac.New(sha1.New, []byte(secret))
		fields.Sort()
		for _, field := range fields {
			if field.Name != "Signature" {
				mac.Write([]byte(field.Value))
			}
		}
		mac.Write(k.request.Body)
		if !hmac.Equal([]byte(fields.Get("Signature")), base64.StdEncoding.AppendEncode(nil, mac.Sum(nil))) {
			return k.failLogin("the signature does not match access key %s; check the secret", fields.Get("AccessKey"))
		}
	}
	previous := c.nc.Client()
	if previous == nil {
		c.state.share = k.s.Memory.Share(clientmem.Subscriptions, 0).For(frontend.OwnersOf(client, ""))
	} else if previous.Principal != client.Principal {
		return k.failLogin("a connection serves one user; give each user's clients their own instance name")
	}
	k.client = client
	err := c.nc.Admit(client)
	if err == nil && client != previous {
		k.adoptKey()
	}
	return err
}

// readBody reads the request's body. The bytes count as a transfer while they arrive, and as request memory only once
// the body is whole.
func (k admission) readBody(in *bufio.Reader, client *access.Client) error {
	c, size := k.c, k.unread
	if size > 0 && size <= in.Buffered() { // an empty body must stay nil
		k.unread = 0
		return k.keepBody(slices.Clone(takeBuffered(in, size)))
	}
	arriving := c.nc.RequestHold(client, c.sender)
	defer arriving.Release()
	want := transfer.Body{Size: size, Free: smallBytes, Credit: c.credit, Wait: waitMax}
	if size > smallBytes {
		want.SetDeadline = func() { c.setDeadline(&c.readBy, c.h.Now().Add(transferTime(size))) }
	}
	body, err := arriving.Read(c.polls, in, want)
	k.unread -= len(body)
	if errors.Is(err, transfer.ErrNoRoom) {
		return errBusy
	}
	if err != nil {
		return errHungUp
	}
	return k.keepBody(body)
}

func (k admission) keepBody(body []byte) error {
	k.c.credit = len(body)
	k.request.Body = body
	return k.hold(len(body)*k.op.body.growth, waitMax)
}

// enter counts the call as in progress, charges bytes for it and sets k.leave. Pulls are counted separately, so that
// they cannot crowd out other calls. Without memory, a pull is refused and any other call waits.
func (k admission) enter(bytes int64) error {
	c := k.c
	inProgress := &c.others
	if k.op.polls {
		inProgress = &c.pulls
	}
	share := k.s.Memory.Share(clientmem.Calls, 0).For(frontend.OwnersOf(k.client, ""))
	c.mu.Lock()
	defer c.mu.Unlock()
	fits := func() bool {
		if k.op.polls {
			return share.Fits(bytes)
		}
		return share.FitsLeaving(pullsPart, bytes)
	}
	for *inProgress >= callsAdmitted && !fits() {
		if k.op.polls || c.changed.Wait(c.polls, 0) != nil {
			return errBusy
		}
	}
	*inProgress++
	share.Add(bytes)
	k.share = share
	k.charged = bytes
	k.leave = func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		share.Add(-k.charged)
		k.charged = 0
		*inProgress--
		if k.detached {
			c.detached--
		}
		c.changed.Broadcast()
	}
	return nil
}

// detach gives back the memory that was charged for a task, because the call goes on without one. At most smallBytes of
// the payload stay charged here, because a larger payload is in request memory.
func (k *call) detach(payloadBytes int64) {
	c := k.c
	c.mu.Lock()
	defer c.mu.Unlock()
	if k.charged == 0 { // it has finished already
		return
	}
	headerBytes := k.charged - callBytes
	left := min(k.charged, detachedBytes+headerGrowth*headerBytes+min(payloadBytes, smallBytes))
	k.share.Add(left - k.charged)
	k.charged = left
	k.detached = true
	c.detached++
	c.changed.Broadcast()
}
