package userapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/broker/console"
	"github.com/weirmq/weir/broker/console/records"
	"github.com/weirmq/weir/broker/kafkaops"
	"github.com/weirmq/weir/broker/manage"
)

// Prefix is the path of the API. Its routes need no HTTP token, and gain nothing from one.
const Prefix = "/console/user/"

const (
	bodyBytesMax = 3 << 20 // with its framing, below console.CallBytesMax
	// A browser that takes longer to send a request or to receive a response loses its place at the gates, the semaphores
	// that limit concurrent requests.
	readTimeout  = 30 * time.Second
	writeTimeout = 2 * time.Minute
)

// Config configures an API.
type Config struct {
	Relay func() Relay // returns nil while the node starts
	Log   *slog.Logger
	// Disabled turns every route off.
	Disabled bool
	// HasToken is set if the HTTP port has a token. The server then counts as secured, and has no anonymous access.
	HasToken bool
	// NeedsLogin is set if the port may not serve anonymous clients, even those that seem to be on this machine.
	NeedsLogin bool
	// ExposesPasswords is set if a password would cross the network to a broker unencrypted. It disables logins.
	ExposesPasswords bool
	Schemas          Schemas
}

// API is the handler of the paths under Prefix.
type API struct {
	cfg      Config
	sessions *sessions
	all      *gates
	transit  transit
}

// New returns an API without sessions.
func New(cfg Config) *API {
	return &API{cfg: cfg, sessions: newSessions(), all: newGates(requestsMax, readsMax)}
}

// request is an HTTP request of a known user.
type request struct {
	caller
	w      http.ResponseWriter
	r      *http.Request
	ctx    context.Context
	params url.Values
	kafka  *kgo.Client
	admin  *kadm.Client
}

// route serves a request. needs says what an authorization error lacks.
type route struct {
	serve   func(*request) error
	needs   string
	reads   bool // it reads records
	changes bool // it changes something, so a success is logged
}

var routes = map[string]route{
	"GET records":      {serve: serveRecords, needs: "Read on the topic", reads: true},
	"POST records":     {serve: serveRecords, needs: "Read on the topic", reads: true},
	"GET record":       {serve: serveRecord, needs: "Read on the topic", reads: true},
	"GET download":     {serve: serveDownload, needs: "Read on the topic", reads: true},
	"GET schemas":      {serve: serveSchemas, needs: "Write on the topic"},
	"GET topics":       {serve: table(listTopics), needs: "Describe on the topic"},
	"GET partitions":   {serve: table(listPartitions), needs: "Describe on the topic"},
	"GET settings":     {serve: table(listSettings), needs: "DescribeConfigs on the topic"},
	"GET groups":       {serve: serveGroups, needs: "Describe on the group"},
	"GET group":        {serve: serveGroup, needs: "Describe on the group"},
	"GET members":      {serve: table(listMembers), needs: "Describe on the group and its topics"},
	"GET offsets":      {serve: table(listOffsets), needs: "Describe on the group and its topics"},
	"GET transactions": {serve: table(listTransactions), needs: "Describe on the transactional ID"},
	"GET queues":       {serve: serveQueues},
	"GET acls":         {serve: table(listACLs), needs: "Describe on the cluster"},
	"GET quotas":       {serve: table(listQuotas), needs: "DescribeConfigs on the cluster"},
	"GET reset":        {serve: serveResetPreview, needs: "Describe on the group and its topics"},
	"POST reset":       {serve: serveReset, needs: "Read on the group and its topics", changes: true},
	"POST produce":     {serve: serveProduce, needs: "Write on the topic", changes: true},
	"POST create":      {serve: serveCreate, needs: "Create on the topic or the cluster", changes: true},
	"POST configure":   {serve: serveConfigure, needs: "AlterConfigs on the topic", changes: true},
	"POST grow":        {serve: serveGrow, needs: "Alter on the topic", changes: true},

	// The broker explains the denials of the following routes, and logs their changes.
	"GET connections":     managed(manage.ListConnections),
	"GET sessions":        managed(manage.ListSessions),
	"GET exchanges":       managed(manage.ListExchanges),
	"GET bindings":        managed(manage.ListBindings),
	"GET usage":           managed(manage.DescribeUsage),
	"POST disconnect":     managed(manage.Disconnect),
	"POST delete-session": managed(manage.DeleteSession),
	"POST purge":          managed(manage.Purge),
	"POST redrive":        managed(manage.Redrive),
}

// ServeHTTP responds with JSON, or with the text of an error.
func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'; sandbox")
	w.Header().Set("Cross-Origin-Resource-Policy", "same-origin")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Cache-Control", "no-store")
	control := http.NewResponseController(w)
	_ = control.SetWriteDeadline(time.Now().Add(writeTimeout)) // it fails only without a connection
	if r.ContentLength != 0 {
		_ = control.SetReadDeadline(time.Now().Add(readTimeout))
	}
	name := r.Method + " " + strings.TrimPrefix(r.URL.Path, Prefix)
	if err := a.serve(w, r, name); err != nil {
		status, text := explain(err, routes[name].needs)
		http.Error(w, text, status)
	}
	_ = control.Flush()
	_ = control.SetWriteDeadline(time.Time{}) // the connection may go on to fetch a long profile
}

func (a *API) serve(w http.ResponseWriter, r *http.Request, name string) error {
	if err := checkOrigin(r); err != nil {
		return err
	}
	relay := a.cfg.Relay()
	if relay == nil {
		return refuse(http.StatusServiceUnavailable, "the node is starting")
	}
	scope, cancel := relay.Begin()
	defer cancel()
	c := caller{relay: relay, scope: scope, client: r.RemoteAddr}
	switch name {
	case "GET session":
		return a.serveSession(w, r, c)
	case "POST login":
		return a.serveLogin(w, r, c)
	case "POST logout":
		return a.serveLogout(w, r)
	}
	route, found := routes[name]
	if !found {
		return refuse(http.StatusNotFound, "the console has no such route")
	}
	who, err := a.identify(r, c)
	switch {
	case err != nil:
		return err
	case who.Access == accessOff:
		return refuse(http.StatusForbidden, "%s", who.Reason)
	case who.Access == accessLogin:
		return refuse(http.StatusUnauthorized, "log in as a weir user")
	}
	c.user = who.User
	c.schemas = a.cfg.Schemas.of(who.Tenant)
	if err := a.admit(route, w, r, c); err != nil || !route.changes {
		return err
	}
	params := r.URL.Query()
	a.cfg.Log.Info("change made in the console", "request", name, "user", who.User, "client", r.RemoteAddr,
		"topic", params.Get("topic"), "group", params.Get("group"))
	return nil
}

// admit runs a route within the limits of the user's gate and then of the node's. While the browser sends the body or
// receives the response, the bytes count against a.transit and the node's gate is not held, so that a slow browser does
// not hold up other users. If transit has no room, the transfer happens while the gate is held.
func (a *API) admit(route route, w http.ResponseWriter, r *http.Request, c caller) error {
	own, release := a.sessions.gatesOf(c.user)
	defer release()
	leaveOwn, err := enter(r.Context(), own.of(route))
	if err != nil {
		return err
	}
	defer leaveOwn()
	held, err := a.transit.prefetch(r)
	defer a.transit.release(held)
	if err != nil {
		return err
	}
	leave, err := enter(r.Context(), a.all.of(route))
	if err != nil {
		return err
	}
	defer leave()
	return run(route, leavingWriter{w, &a.transit, leave}, r, c)
}

// run serves a route with a Kafka client of its own, so that nothing outlives the request.
func run(route route, w http.ResponseWriter, r *http.Request, c caller) error {
	ctx, cancel := context.WithTimeout(r.Context(), console.CallTimeout)
	defer cancel()
	scope, endScope := c.relay.Begin() // the wait at the gates does not count
	defer endScope()
	c.scope = scope
	client, err := c.newClient()
	if err != nil {
		return err
	}
	defer client.Close()
	return route.serve(&request{c, w, r, ctx, r.URL.Query(), client, kadm.NewClient(client)})
}

// name returns a required parameter. To Kafka, an empty name often means all.
func (q *request) name(param string) (string, error) {
	const nameBytesMax = 1<<15 - 1 // of a string in Kafka's protocol
	name := q.params.Get(param)
	if name == "" || len(name) > nameBytesMax {
		return "", refuse(http.StatusBadRequest, "name a %s", param)
	}
	return name, nil
}

func readJSON[T any](r *http.Request, limit int64, body *T) error {
	decoder := json.NewDecoder(http.MaxBytesReader(nil, r.Body, limit))
	decoder.DisallowUnknownFields()
	var tooLarge *http.MaxBytesError
	switch err := decoder.Decode(body); {
	case errors.As(err, &tooLarge):
		return refuse(http.StatusRequestEntityTooLarge, "the request exceeds %d KiB; use the weir command", limit>>10)
	case err != nil && !errors.Is(err, io.EOF):
		return refuse(http.StatusBadRequest, "invalid request body: %.200v", err)
	}
	return nil
}

func writeJSON[T any](w http.ResponseWriter, body T) error {
	data, err := json.Marshal(body)
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(data) // it fails only if the client has gone
	return nil
}

// refusal is an error with its HTTP status.
type refusal struct {
	status int
	text   string
}

func (r *refusal) Error() string { return r.text }

func refuse(status int, format string, args ...any) error {
	return &refusal{status, fmt.Sprintf(format, args...)}
}

var failureStatus = map[console.Failure]int{
	console.FailedLogin: http.StatusUnauthorized, console.FailedInvalid: http.StatusBadRequest,
	console.FailedTooLarge: http.StatusBadRequest, console.FailedUnavailable: http.StatusServiceUnavailable,
	console.FailedUnserved: http.StatusServiceUnavailable,
}

// explain returns the status and text of an error.
func explain(err error, needs string) (int, string) {
	var (
		refused *refusal
		shards  *kadm.ShardErrors
		failure *console.CallError
		kafka   *kerr.Error
	)
	switch {
	case errors.As(err, &refused):
		return refused.status, refused.text
	case errors.As(err, &shards) && len(shards.Errs) > 0:
		return explain(shards.Errs[0].Err, needs)
	case errors.Is(err, records.ErrUnknownOutcome):
		return http.StatusGatewayTimeout, err.Error()
	case errors.As(err, &failure):
		return failureStatus[failure.Failure], failure.Text
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return http.StatusGatewayTimeout, "the brokers did not respond in time, or a quota throttles you; try again"
	case errors.Is(err, kerr.UnknownTopicOrPartition), errors.Is(err, kerr.UnknownTopicID):
		return http.StatusNotFound, "the topic does not exist"
	case errors.Is(err, kafkaops.ErrNoGroup), errors.Is(err, kerr.GroupIDNotFound):
		return http.StatusNotFound, "the group does not exist"
	case errors.Is(err, records.ErrNoRecord):
		return http.StatusNotFound, err.Error()
	case errors.Is(err, kafkaops.ErrGroupHasMembers), errors.Is(err, records.ErrCursor):
		return http.StatusConflict, err.Error()
	case errors.As(err, &kafka) && strings.HasSuffix(kafka.Message, "_AUTHORIZATION_FAILED"):
		return http.StatusForbidden, fmt.Sprintf("this needs %s; ask an operator for an ACL (%s)", needs, kafka.Message)
	case errors.As(err, &kafka) && kafka.Retriable:
		return http.StatusServiceUnavailable, err.Error()
	}
	return http.StatusBadRequest, err.Error()
}
