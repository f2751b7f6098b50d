package amqp

import (
	"bufio"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/quota"
	"github.com/weirmq/weir/broker/internal/access/sasl"
	"github.com/weirmq/weir/broker/internal/frontend"
	wire "github.com/weirmq/weir/internal/amqpwire"
	"github.com/weirmq/weir/internal/httpwire"
	"github.com/weirmq/weir/internal/usage"
)

const (
	apiHeadBytes = 16 << 10 // it may hold a token
	// apiSmallBytes is the largest body that takes no request memory, in either direction.
	apiSmallBytes = 32 << 10
	apiBodyMax    = 32 << 20
	apiBodyCopies = 4 // while it is read and decoded
	// apiStall bounds the wait for a head, for memory, and for each apiStepBytes of a body.
	apiStall, apiStepBytes = 10 * time.Second, 1 << 20
	apiIdle                = time.Minute
	// listingsMax bounds the listings that a broker builds at a time.
	listingsMax = 4
)

const (
	statusContinue     = 100
	statusOK           = 200
	statusCreated      = 201
	statusNoContent    = 204
	statusBadRequest   = 400
	statusUnauthorized = 401
	statusNotFound     = 404
	statusBadMethod    = 405
	statusTooLarge     = 413
	statusUnavailable  = 503
)

// apiError is a refusal in RabbitMQ's form.
type apiError struct {
	status   int
	Kind     string   `json:"error"`
	Reason   string   `json:"reason"`
	Problems []string `json:"problems,omitempty"`
}

func (e *apiError) Error() string { return e.Reason }

var (
	errLogin        = wire.Errorf(wire.AccessRefused, "Login failed")
	errBusy         = errors.New("the broker is busy; try again")
	errBodyTooLarge = &apiError{
		status: statusTooLarge, Kind: "bad_request", Reason: fmt.Sprintf("a body has at most %d bytes", apiBodyMax),
	}
)

func apiErrorOf(err error) *apiError {
	if known, ok := errors.AsType[*apiError](err); ok {
		return known
	}
	why := refusal(err)
	e := &apiError{status: statusUnavailable, Kind: "service_unavailable", Reason: why.Reason}
	switch why.Code {
	case wire.NotFound:
		e.status, e.Kind = statusNotFound, "Object Not Found"
	case wire.AccessRefused:
		e.status, e.Kind = statusUnauthorized, "not_authorised"
	case wire.PreconditionFailed, wire.ResourceLocked:
		e.status, e.Kind = statusBadRequest, "bad_request"
	}
	return e
}

func (s *Server) listenForManagement() error {
	protocol := frontend.Protocol{
		Name: "AMQP-management", ConnBytes: connBytes + apiHeadBytes + apiSmallBytes, MetersRequests: true,
		Serve: s.serveManagement,
	}
	for _, l := range s.listeners.AMQPManagement {
		if s.listeners.HTTP == nil {
			return errors.New("a listener of the management API needs Listeners.HTTP")
		}
		if _, err := s.deps.Gateway.Bind(protocol, l, "--amqp-management-listen"); err != nil {
			return err
		}
	}
	return nil
}

// apiConn serves the requests of one connection in turn. Each logs in by itself.
type apiConn struct {
	*frontend.Conn
	s  *Server
	in *bufio.Reader
}

func (s *Server) serveManagement(socket *frontend.Conn) {
	defer func() { _ = socket.Close() }()
	socket.OnSuspend(socket.Cancel)
	c := &apiConn{socket, s, bufio.NewReaderSize(socket, apiHeadBytes)}
	for idle := access.LoginTimeout; ; idle = apiIdle {
		c.allow(idle)
		if _, err := c.in.Peek(1); err != nil || !c.exchange() {
			return
		}
	}
}

// allow sets the deadlines, but never undoes a drain's.
func (c *apiConn) allow(d time.Duration) {
	now := c.s.h.Now()
	c.SetDeadlines(now.Add(d), now.Add(d))
	if c.Draining() {
		c.SetDeadlines(now, now.Add(d))
	}
}

// exchange serves a request, and reports whether the connection is good for another.
func (c *apiConn) exchange() bool {
	c.Counters.Requests.Add(1)
	k := &apiCall{s: c.s, topology: topology{sc: c.Scope}, request: &httpwire.Request{}}
	result, err := c.run(k)
	if err != nil {
		c.Counters.Errors.Add(1)
		refused := apiErrorOf(err)
		k.response.Status, result = refused.status, refused
	}
	response := k.finish(result)
	response.Close = !k.read || k.request.Close || c.Draining() || c.Suspended()
	release, err := c.transfer(k.client, int64(len(response.Body)), 1, func() error {
		k.endListing()
		return c.write(response, k.request.Method != "HEAD")
	})
	k.endListing()
	release()
	if k.client != nil && k.client.Namespace != "" {
		used := usage.Counts{Requests: 1, BytesIn: uint64(len(k.body)), BytesOut: uint64(len(response.Body))}
		c.s.deps.Gateway.Meter.Add(k.client.Namespace.Name(), used)
	}
	if !k.read && k.request.Body != nil { // most clients read no response until they have sent everything
		_, _ = io.CopyN(io.Discard, k.request.Body, 2*apiBodyMax)
	}
	return err == nil && !response.Close
}

func (c *apiConn) run(k *apiCall) (any, error) {
	c.allow(apiStall)
	request, err := c.s.listeners.HTTP.ReadRequest(c.in)
	if err != nil {
		return nil, precondition("malformed HTTP request: %v", err)
	}
	k.request = request
	switch {
	case c.Suspended():
		return nil, errSuspended
	case request.Header.Get("Origin") != "": // or any page could use a browser's login and its network
		return nil, precondition("requests from web pages are refused")
	case request.Length > apiBodyMax:
		return nil, errBodyTooLarge
	}
	k.client, err = c.logIn(request.Header.Get("Authorization"))
	if err != nil {
		return nil, err
	}
	size := request.Length
	if size < 0 {
		size = apiBodyMax
	}
	release, err := c.transfer(k.client, size, apiBodyCopies, func() error { return c.readBody(k) })
	defer release()
	if err != nil {
		return nil, err
	}
	return k.serve()
}

func (c *apiConn) logIn(authorization string) (*access.Client, error) {
	if authorization == "" && c.Listener.Security.RequiresLogin() { // some clients wait for the challenge
		return nil, errLogin
	}
	user := ""
	scheme, secret, _ := strings.Cut(authorization, " ")
	if strings.EqualFold(scheme, "Basic") {
		decoded, _ := base64.StdEncoding.DecodeString(secret) // malformed credentials fail as wrong ones do
		user, secret, _ = strings.Cut(string(decoded), ":")
	}
	login, err := c.Login(user, []byte(secret))
	switch {
	case errors.Is(err, sasl.ErrBusy):
		return nil, errBusy
	case err != nil:
		return nil, errLogin
	}
	if err := c.Admit(login.Client); err != nil {
		return nil, err
	}
	return login.Client, login.Client.AwaitQuota(c.Scope, quota.Request)
}

// transfer reads or writes a body. A large one holds request memory until release is called.
func (c *apiConn) transfer(client *access.Client, size, copies int64, move func() error) (release func(), _ error) {
	timed := func() error {
		c.allow(apiStall * time.Duration(1+size/apiStepBytes))
		return move()
	}
	if size <= apiSmallBytes || client == nil {
		return func() {}, timed()
	}
	wait, cancel := c.Scope.Child(c.s.h.Now().Add(apiStall))
	defer cancel()
	memory := c.s.deps.Gateway.Memory.For(client)
	charge := memory.Charge(copies * size)
	if err := memory.AcquireAndRead(wait, charge, timed); err != nil {
		return func() {}, err
	}
	return func() { memory.Release(charge) }, nil
}

func (c *apiConn) readBody(k *apiCall) (err error) {
	if strings.EqualFold(k.request.Header.Get("Expect"), "100-continue") {
		if err := c.write(&httpwire.Response{Status: statusContinue}, false); err != nil {
			return err
		}
	}
	k.body, err = io.ReadAll(io.LimitReader(k.request.Body, apiBodyMax+1))
	switch {
	case err != nil:
		return precondition("the body is incomplete: %v", err)
	case len(k.body) > apiBodyMax:
		return errBodyTooLarge
	}
	k.read = true
	return nil
}

func (c *apiConn) write(response *httpwire.Response, withBody bool) error {
	head := c.s.listeners.HTTP.AppendHead(nil, response)
	// Closing a connection after a single write would reset it (host.OrderlyAfter), and lose the response.
	if _, err := c.Write(head[:1]); err != nil {
		return err
	}
	rest := [][]byte{head[1:]}
	if withBody {
		rest = append(rest, response.Body)
	}
	_, err := c.Writev(rest)
	return err
}
