package rocketmq

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"io"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/quota"
	"github.com/weirmq/weir/broker/internal/frontend"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	pb "github.com/weirmq/weir/broker/messaging/rocketmqpb"
	"github.com/weirmq/weir/broker/usage"
	"github.com/weirmq/weir/internal/grpcwire"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/transfer"
)

const (
	service = "/apache.rocketmq.v2.MessagingService/"

	// requestBytesMax holds the largest body with its properties.
	requestBytesMax = bus.TopicBodyMax + 64<<10
	// fieldsMax bounds the fields of a request, each of which may take fieldBytes once it is decoded, however short it is.
	fieldsMax, fieldBytes = 50_000, 128
	// copies is how often a request is in memory while it is served: on the wire, decoded, and in a record batch.
	copies = 3
	// smallBytes is what a call may hold without taking request memory, so that an ordinary call never waits behind large,
	// slow ones.
	smallBytes = 12 << 10
	// callBytes is the memory of a call: smallBytes, and the stacks of two tasks.
	callBytes = smallBytes + 12<<10
	// callsAdmitted is how many long polls a connection may have even if the client memory is full. It may have the same
	// number of other calls.
	callsAdmitted = 8

	// stallMax is how long a message may take in either direction, and as long again for each MiB.
	stallMax = 10 * time.Second
	// waitMax is how long a call waits for memory or for its quota. Clients time out after 3 s by default.
	waitMax = 2 * time.Second
	// callMax bounds an operation besides its long poll. It outlasts a failover.
	callMax = 35 * time.Second
	// skewMax is how far a signature's time may be from the broker's. The clients write their local time, without a zone.
	skewMax = 14*time.Hour + 15*time.Minute
)

// operations are the methods of the service.
var operations = map[string]func(*call) error{
	"QueryRoute": unary((*call).queryRoute), "QueryAssignment": unary((*call).queryAssignment),
	"Heartbeat": unary((*call).heartbeat), "NotifyClientTermination": unary((*call).terminate),
	"SendMessage": unary((*call).sendMessage), "AckMessage": unary((*call).ackMessage),
	"ChangeInvisibleDuration":         unary((*call).changeInvisibleDuration),
	"ForwardMessageToDeadLetterQueue": unary((*call).forwardToDeadLetters),
	"ReceiveMessage":                  (*call).receiveMessage, "Telemetry": (*call).telemetry,
	"EndTransaction": unary((*call).endTransaction),

	"RecallMessage":        lacks("recalling messages"),
	"SyncLiteSubscription": lacks("lite topics"), "PullMessage": lacks("pull consumers"),
	"UpdateOffset": lacks("pull consumers"), "GetOffset": lacks("pull consumers"), "QueryOffset": lacks("pull consumers"),
}

func lacks(feature string) func(*call) error {
	return func(*call) error { return unsupported(feature) }
}

// unary returns the method of an operation with one request and one response.
func unary[Request any, P interface {
	*Request
	proto.Message
}](operate func(*call, P) (proto.Message, error)) func(*call) error {
	return func(k *call) error {
		request := P(new(Request))
		if err := k.read(request, onlyRequest); err != nil {
			return err
		}
		restore := k.limit(callMax)
		response, err := operate(k, request)
		restore()
		if err != nil {
			return err
		}
		return k.write(response)
	}
}

// call is one gRPC call.
type call struct {
	*conn
	stream grpcwire.Stream
	sc     *host.Scope
	memory *frontend.RequestMemory
	charge int64 // what the call has taken from memory

	// Once the call is authenticated:
	client *access.Client
	queues bus.Client
	used   usage.Counts // since the last bill
}

func (c *conn) handle(sc *host.Scope, stream grpcwire.Stream) grpcwire.Status {
	method, ours := strings.CutPrefix(stream.Method(), service)
	operation := operations[method]
	if !ours || operation == nil {
		c.nc.Counters.Errors.Add(1)
		return grpcwire.Status{Code: grpcwire.Unimplemented, Message: "this port serves the methods of " + service}
	}
	k := &call{conn: c, stream: stream, sc: sc, memory: &c.gateway.Memory}
	defer k.bill()
	inProgress := &c.others
	if method == "ReceiveMessage" || method == "Telemetry" {
		inProgress = &c.polls
	}
	calls := c.calls
	if client := c.nc.Client(); client != nil { // the previous call's client, as this call is not authenticated yet
		calls = calls.For(frontend.OwnersOf(client, ""))
	}
	admitted := inProgress.Add(1) <= callsAdmitted || calls.Fits(callBytes)
	defer inProgress.Add(-1)
	calls.Add(callBytes)
	defer calls.Add(-callBytes)
	err := errBusy
	if admitted && !c.nc.Suspended() {
		err = k.run(operation)
	}
	if err != nil && c.nc.Suspended() {
		return grpcwire.Status{Code: grpcwire.Unavailable, Message: frontend.SuspendedText}
	}
	if err == nil || errors.Is(err, errGone) {
		return grpcwire.Status{}
	}
	status := k.failed(err)
	if method == "Telemetry" { // clients would take a status response on this stream for a command
		return grpcwire.Status{Code: grpcwire.InvalidArgument, Message: status.Code.String() + ": " + status.Message}
	}
	_ = k.write(&pb.StatusResponse{Status: status}) // there is nobody else to tell
	return grpcwire.Status{}
}

func (k *call) run(operation func(*call) error) error {
	defer k.release()
	if err := k.logIn(); err != nil {
		return err
	}
	k.queues, k.used.Requests = k.bus.For(k.client), 1
	return operation(k)
}

// bill charges the tenant of an authenticated call for what the call has used.
func (k *call) bill() {
	if k.client != nil && k.used != (usage.Counts{}) {
		k.gateway.Meter.Add(k.client.Namespace.Name(), k.used)
	}
	k.used = usage.Counts{}
}

// failed counts an error, and returns its status.
func (k *call) failed(err error) *pb.Status {
	status := statusOf(err)
	k.nc.Counters.Errors.Add(1)
	if k.client != nil && status.Code != pb.Code_TOO_MANY_REQUESTS {
		k.client.ChargeRequest(0) // most fail before the bus charges them, and could be repeated without limit
	}
	return status
}

// limit shortens the call's scope until restore is called.
func (k *call) limit(d time.Duration) (restore func()) {
	whole := k.sc
	sc, cancel := whole.Child(k.h.Now().Add(d))
	k.sc = sc
	return func() {
		cancel()
		k.sc = whole
	}
}

// logIn finds the call's client. On a listener that requires a login, each call is verified by itself.
func (k *call) logIn() error {
	client := k.nc.Client()
	if client == nil {
		client = k.nc.Identify()
	}
	if k.nc.Listener.Security.RequiresLogin() {
		signer, err := k.signer(client)
		if err != nil {
			k.nc.LogLoginFailure(err)
			return err
		}
		client = signer
	}
	if err := k.nc.Admit(client); err != nil {
		k.stopAccepting() // so that a connection over its tenant's limit does not stay
		return err
	}
	k.client, k.memory = client, k.gateway.Memory.For(client)
	k.nc.SetName(k.stream.Header("X-Mq-Client-Id"))
	return nil
}

// signer returns the client whose access key has signed the call. The signature covers nothing but a time.
func (k *call) signer(previous *access.Client) (*access.Client, error) {
	id, given, ok := parseAuthorization(k.stream.Header("Authorization"))
	stamp := k.stream.Header("X-Mq-Date-Time")
	if !ok || stamp == "" {
		return nil, refuse(pb.Code_UNAUTHORIZED, "this listener requires calls that are signed with an access key; "+
			"weir user key create makes one")
	}
	user, secret, err := k.gateway.Access.Keys.Lookup(k.sc, id)
	if errors.Is(err, access.ErrNoCredential) {
		return nil, refuse(pb.Code_UNAUTHORIZED, "%.40q: %s", id, err)
	}
	if err != nil {
		return nil, err
	}
	mac := hmac.New(sha1.New, []byte(secret))
	mac.Write([]byte(stamp))
	if !hmac.Equal(given, mac.Sum(nil)) {
		return nil, refuse(pb.Code_UNAUTHORIZED, "the signature does not match access key %s; check the secret", id)
	}
	// The protocol prescribes no format. Only the key's holder can choose one that never expires.
	if at, err := time.Parse("20060102T150405Z", stamp); err == nil && k.h.Wall().Sub(at).Abs() > skewMax {
		return nil, refuse(pb.Code_UNAUTHORIZED, "the signature is dated %s, which is more than %v from the broker's "+
			"time; check the clocks", stamp, skewMax)
	}
	return previous.WithKey(user, id), nil
}

// parseAuthorization parses "MQv2-HMAC-SHA1 Credential=ID[/...], SignedHeaders=x-mq-date-time, Signature=HEX".
func parseAuthorization(header string) (id string, signature []byte, ok bool) {
	_, parameters, _ := strings.Cut(header, " ")
	for parameter := range strings.SplitSeq(parameters, ",") {
		switch name, value, _ := strings.Cut(strings.TrimSpace(parameter), "="); name {
		case "Credential":
			id, _, _ = strings.Cut(value, "/")
		case "Signature":
			signature, _ = hex.DecodeString(value) // a part of it matches nothing
		}
	}
	return id, signature, id != "" && len(signature) > 0
}

var errNoRequest = refuse(pb.Code_BAD_REQUEST, "the call has no request")

// The values of read's wait, which is how long a request may take to begin. onlyRequest is for a call with a single
// request, and nextRequest, which means no limit, is for a stream.
const onlyRequest, nextRequest = stallMax, 0

// read decodes a request, and holds memory for it until release.
func (k *call) read(request proto.Message, wait time.Duration) error {
	var prefix [grpcwire.PrefixBytes]byte
	if err := k.stream.Read(prefix[:], wait); err != nil {
		return errNoRequest
	}
	k.nc.Counters.Requests.Add(1)
	k.used.Requests = 1 // the first message is part of its call
	size := int(binary.BigEndian.Uint32(prefix[1:]))
	switch {
	case prefix[0] != 0:
		return unsupported("compressed gRPC messages")
	case size > requestBytesMax:
		return refuse(pb.Code_PAYLOAD_TOO_LARGE, "the request has %d bytes; the limit is %d", size, requestBytesMax)
	}
	if err := k.awaitQuota(quota.Request); err != nil {
		return err
	}
	if size > smallBytes {
		if err := k.awaitQuota(quota.Produce); err != nil {
			return err
		}
	}
	sender := k.nc.NewPeer(patience)
	arriving := k.nc.RequestHold(k.client, sender)
	defer arriving.Release()
	from := &timedStream{clock: k.h, stream: k.stream, bytes: size}
	wire, err := arriving.Read(k.sc, from, transfer.Body{
		Size: size, Free: smallBytes, Wait: waitMax, SetDeadline: from.setDeadline,
	})
	if err != nil {
		return readError(err)
	}
	if wait != nextRequest {
		// Require the end of the stream. Further bytes would stay in the transport's buffers throughout a long poll.
		sender.BeginIO()
		err := k.stream.Read(prefix[:1], stallMax)
		sender.EndIO(0)
		if !errors.Is(err, io.EOF) {
			return refuse(pb.Code_BAD_REQUEST, "the call must end after its one request")
		}
	}
	k.used.BytesIn += uint64(size)
	fields := countFields(wire, request.ProtoReflect().Descriptor())
	if fields > fieldsMax {
		return refuse(pb.Code_PAYLOAD_TOO_LARGE, "the request has more than %d fields", fieldsMax)
	}
	if err := k.hold(copies*size + fieldBytes*fields); err != nil {
		return err
	}
	if err := (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(wire, request); err != nil {
		return refuse(pb.Code_BAD_REQUEST, "malformed request: %.200s", err)
	}
	return nil
}

func readError(err error) error {
	switch {
	case errors.Is(err, transfer.ErrNoRoom):
		return errBusy
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return refuse(pb.Code_BAD_REQUEST, "the request is shorter than its prefix says")
	}
	return refuse(pb.Code_REQUEST_TIMEOUT, "the request did not arrive in time: it has %v, and as long for each MiB",
		stallMax)
}

// countFields counts the fields of a message and of those in it, up to the first that is malformed. No message of the
// service contains its own type, so the recursion is shallow.
func countFields(wire []byte, message protoreflect.MessageDescriptor) (count int) {
	for ; len(wire) > 0 && count <= fieldsMax; count++ {
		number, kind, n := protowire.ConsumeTag(wire)
		if n < 0 {
			break
		}
		if kind == protowire.StartGroupType { // the service has none, and skipping them takes a deep stack
			return fieldsMax + 1
		}
		size := protowire.ConsumeFieldValue(number, kind, wire[n:])
		if size < 0 {
			break
		}
		if field := message.Fields().ByNumber(number); field != nil && kind == protowire.BytesType {
			value, _ := protowire.ConsumeBytes(wire[n:])
			if field.Message() != nil {
				count += countFields(value, field.Message())
			} else if field.IsPacked() {
				count += len(value)
			}
		}
		wire = wire[n+size:]
	}
	return count
}

// write sends responses. The request's memory is released first, because the client sets the pace.
func (k *call) write(responses ...proto.Message) (err error) {
	size := 0
	for _, r := range responses {
		size += grpcwire.PrefixBytes + proto.Size(r)
	}
	k.release()
	k.memory.AddUnsent(int64(size))
	defer k.memory.AddUnsent(-int64(size))
	receiver := k.nc.NewPeer(patience)
	if size > smallBytes {
		hold := k.nc.DeliveryHold(k.client, receiver)
		hold.Force(2 * size) // the messages, and their encoding
		defer hold.Release()
	}
	wire := make([]byte, 0, size)
	for _, r := range responses {
		start := len(wire) + grpcwire.PrefixBytes
		if wire, err = (proto.MarshalOptions{UseCachedSize: true}).MarshalAppend(wire[:start], r); err != nil {
			return err
		}
		binary.BigEndian.PutUint32(wire[start-4:], uint32(len(wire)-start))
	}
	to := &timedStream{clock: k.h, stream: k.stream, bytes: size}
	to.setDeadline()
	if _, err := receiver.Write(to.writev, wire); err != nil {
		return errGone
	}
	k.used.BytesOut += uint64(size - grpcwire.PrefixBytes*len(responses))
	return nil
}

// awaitQuota waits until the client is within a quota, or fails if that would take more than waitMax. Waiting here
// keeps a throttled client from waiting in the bus with memory that others need.
func (k *call) awaitQuota(kind quota.Kind) error {
	wait := k.client.Overdrawn(kind)
	if wait > waitMax || wait > 0 && k.client.AwaitQuota(k.sc, kind) != nil {
		return errThrottled
	}
	return nil
}

// hold replaces what the call holds of the request memory.
func (k *call) hold(bytes int) error {
	k.release()
	if bytes <= smallBytes {
		return nil
	}
	sc, cancel := k.sc.Child(k.h.Now().Add(waitMax))
	defer cancel()
	charge := k.memory.Charge(int64(bytes))
	if k.memory.Acquire(sc, charge) != nil {
		return errBusy
	}
	k.charge = charge
	return nil
}

func (k *call) release() {
	if k.charge > 0 {
		k.memory.Release(k.charge)
	}
	k.charge = 0
}
