package sqs

import (
	"errors"
	"io"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/internal/access/quota"
	"github.com/weirmq/weir/broker/internal/frontend"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/usage"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/httpwire"
	"github.com/weirmq/weir/internal/longtimer"
	"github.com/weirmq/weir/internal/transfer"
)

// call is one request.
type call struct {
	*conn
	*httpwire.Request
	id        string
	body      []byte
	read      bool                    // the request has been read to its end
	continued bool                    // the client has been asked for the body
	arriving  *transfer.Hold          // the memory for the body while it arrives, until holdFor replaces it
	charge    int64                   // the request memory that the call holds
	memory    *frontend.RequestMemory // the pool that charge was taken from

	// Once the request is authenticated:
	payer  string // its tenant, if it has one
	began  host.Time
	used   usage.Counts
	sc     *host.Scope
	queues bus.Client
}

// run reads, authenticates and performs the request.
func (k *call) run() (*httpwire.Response, error) {
	k.allow(stallMax, stallMax)
	req, err := k.cfg.HTTP.ReadRequest(k.in)
	if err != nil {
		return nil, readError(err)
	}
	k.Request, k.read = req, req.Length == 0
	if k.client == nil {
		k.client = k.nc.Identify()
	}
	signed, err := k.admit()
	if err != nil {
		k.discard()
		return nil, err
	}
	if err := k.readBody(); err != nil {
		return nil, err
	}
	if err := k.logIn(signed); err != nil {
		return nil, err
	}
	if err := k.nc.Admit(k.client); err != nil {
		k.Close = true // so that a connection over its tenant's limit does not stay
		return nil, err
	}
	k.payer, k.began = k.client.Namespace.Name(), k.h.Now()
	k.used = usage.Counts{Requests: 1, BytesIn: uint64(len(k.body))}
	if err := k.awaitQuota(quota.Request); err != nil {
		return nil, err
	}
	if err := k.holdFor(copies*len(k.body) + headBytes); err != nil {
		return nil, err
	}
	sc, cancel := k.nc.Scope.Child(longtimer.SQSCall.Deadline(k.h, callMax))
	defer cancel()
	k.sc, k.queues = sc, k.bus.For(k.client)
	return k.proto.handle(k)
}

// admit checks what can be checked before the body is read. It returns nil if the listener requires no signature.
func (k *call) admit() (*signature, error) {
	if !isName(k.Host, "-._:[]%", hostBytesMax) { // URLs and Location headers repeat it
		k.Host = ""
		return nil, codeBadRequest.errorf("the Host header is missing or malformed")
	}
	if k.nc.Suspended() {
		return nil, errSuspended
	}
	if k.Length > k.proto.bodyBytesMax {
		return nil, k.tooLarge()
	}
	if k.nc.Listener.Security.RequiresLogin() {
		return k.findSigner()
	}
	if err := k.nc.Listener.WebGuard().Check(k.Host, k.Header); err != nil {
		return nil, codeDenied.errorf("%v", err)
	}
	return nil, nil
}

const hostBytesMax = 300

func (k *call) tooLarge() error {
	return codeRequestTooLarge.errorf("the request body exceeds %d bytes", k.proto.bodyBytesMax)
}

// expectsContinue reports whether the client holds back the body until it is asked for.
func (k *call) expectsContinue() bool {
	return !k.read && !k.continued && strings.EqualFold(k.Header.Get("Expect"), "100-continue")
}

// discard reads the body of a refused request. Most clients read no response until they have sent all of it.
func (k *call) discard() {
	if k.read || k.expectsContinue() {
		return
	}
	k.allow(stallMax, stallMax)
	n, err := io.CopyN(io.Discard, k.Body, discardBytesMax)
	k.read = errors.Is(err, io.EOF) && n >= k.Length
}

func (k *call) readBody() error {
	if k.expectsContinue() {
		if err := k.write(k.cfg.HTTP.AppendHead(nil, &httpwire.Response{Status: statusContinue}), nil); err != nil {
			return readError(err)
		}
		k.continued = true
	}
	err := k.fill()
	if err != nil {
		k.release()
	}
	switch {
	case errors.Is(err, transfer.ErrNoRoom):
		err = errBusy
	case errors.Is(err, errThrottled):
	case err != nil:
		return readError(err)
	case int64(len(k.body)) > k.proto.bodyBytesMax:
		k.release()
		err = k.tooLarge()
	default:
		k.read = true
	}
	k.discard()
	return err
}

// fill reads the body, or one byte more than its limit.
func (k *call) fill() (err error) {
	body := transfer.Body{Size: int(k.Length), Free: smallBytes, Credit: k.credit, Wait: memoryWaitMax}
	if k.Length < 0 {
		body.Size = int(k.proto.bodyBytesMax) + 1
		body.OpenEnded = true
	}
	if k.loggedIn && k.Length > smallBytes {
		if err := k.awaitQuota(quota.Produce); err != nil {
			return err
		}
	}
	if k.loggedIn {
		k.arriving = k.nc.RequestHold(k.client, k.peer)
	} else { // the signature covers the body, so its sender is still a stranger who only knows a key's id
		k.arriving = k.nc.LoginHold()
	}
	from := &steppedReader{conn: k.conn, body: k.Body}
	body.SetDeadline = from.beginStep
	k.body, err = k.arriving.Read(k.nc.Scope, from, body)
	k.credit = len(k.body)
	return err
}

// steppedReader gives each stepBytes of a body their own deadline.
type steppedReader struct {
	conn *conn
	body io.Reader
	left int // of this step
}

func (r *steppedReader) beginStep() {
	r.conn.allow(stallMax, stallMax)
	r.left = stepBytes
}

func (r *steppedReader) Read(p []byte) (int, error) {
	if r.left <= 0 {
		r.beginStep()
	}
	n, err := r.body.Read(p)
	r.left -= n
	return n, err
}

// awaitQuota keeps a throttled client from waiting in the bus with memory that others need.
func (k *call) awaitQuota(kind quota.Kind) error {
	wait := k.client.Overdrawn(kind)
	if wait > quotaWaitMax || wait > 0 && k.client.AwaitQuota(k.nc.Scope, kind) != nil {
		return errThrottled
	}
	return nil
}

func readError(err error) error {
	if errors.Is(err, host.ErrTimeout) {
		return codeSlowRequest.errorf("the request did not arrive in time: its headers, and each %d KiB of its body, "+
			"have %s", stepBytes>>10, stallMax)
	}
	return codeBadRequest.errorf("malformed HTTP request: %.200s", err)
}

// holdFor makes sure that the call holds enough request memory for bytes. It waits for up to memoryWaitMax.
func (k *call) holdFor(bytes int) error {
	memory := k.gateway.Memory.For(k.client)
	charge := memory.Charge(int64(bytes))
	if charge <= k.charge {
		return nil
	}
	if k.charge > 0 { // calls that waited while holding a part could block one another
		k.memory.Release(k.charge)
		k.charge = 0
	}
	if !memory.TryAcquire(charge) {
		sc, cancel := k.nc.Scope.Child(k.h.Now().Add(memoryWaitMax))
		defer cancel()
		if memory.Acquire(sc, charge) != nil {
			return errBusy
		}
	}
	k.arriving.Release()
	k.memory, k.charge = memory, charge
	return nil
}

// release gives back the memory of the request.
func (k *call) release() {
	k.arriving.Release()
	if k.charge > 0 {
		k.memory.Release(k.charge)
	}
	k.charge, k.body = 0, nil
}

// refuse returns the response to a failed request, whose body had the given size.
func (k *call) refuse(r *refusal, bytes int) *httpwire.Response {
	if r.code != codeNoMessage {
		k.nc.Counters.Errors.Add(1)
		if k.sc != nil && r.code != codeThrottled {
			k.client.ChargeRequest(bytes) // most fail before the bus charges them, and could be repeated without limit
		}
	}
	return k.proto.refuse(k, r)
}

// respond writes the response, and reports whether the connection is good for another request.
func (k *call) respond(resp *httpwire.Response) bool {
	// Close if that was asked for, if unread input remains, if the client has not logged in, or if the broker is suspended
	// or draining, or if the balancer moves the client.
	resp.Close = k.Close || !k.read || !k.loggedIn || k.nc.Suspended() || k.nc.Draining() || k.nc.Moving()
	resp.Header = append(resp.Header, httpwire.Field{Name: k.proto.requestIDHeader, Value: k.id})
	head := k.cfg.HTTP.AppendHead(make([]byte, 0, 256), resp)
	if k.Method == "HEAD" {
		resp.Body = nil
	}
	if k.write(head, resp.Body) != nil {
		return false
	}
	k.used.BytesOut = uint64(len(resp.Body))
	if !k.read {
		// Closing with unread input resets the connection, which may overtake the response.
		k.allow(time.Second, stallMax)
		_, _ = io.CopyN(io.Discard, k.in, discardBytesMax) // it ends either way
	}
	return !resp.Close
}

// bill charges the tenant of a request that is over.
func (k *call) bill() {
	if k.payer != "" {
		k.used.ConnectionMs = uint64(k.h.Now().Sub(k.began).Milliseconds())
		k.gateway.Meter.Add(k.payer, k.used)
	}
}

// origin returns the scheme and authority under which the client reached the broker. URLs that begin with it work
// through whichever load balancer the client uses.
func (k *call) origin() string {
	if k.nc.Listener.Security.TLS != nil || strings.HasPrefix(k.Header.Get("X-Forwarded-Proto"), "https") {
		return "https://" + k.Host
	}
	return "http://" + k.Host
}
