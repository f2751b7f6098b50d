package amqp

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/weirmq/weir/broker/internal/access"
	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/httpwire"
	"github.com/weirmq/weir/internal/transfer"
)

// object is a JSON object of a response.
type object = map[string]any

// apiCall is one request of the management API. Its topology is that of the virtual host in its path, if any.
type apiCall struct {
	topology
	s         *Server
	request   *httpwire.Request
	response  httpwire.Response
	client    *access.Client // once it has logged in
	hosts     bus.Hosts
	body      []byte
	read      bool              // the body has been read to its end
	path      map[string]string // the variables of its apiRoute
	query     url.Values
	slots     []*host.Semaphore // taken from listingSlots, and held until the response is ready to be written
	listed    *transfer.Hold    // the memory of a listing, held until the response is written
	bodyBytes int

	listedBytes int     // the memory that the response needs so far
	silent      []int32 // the brokers that have not responded; see eachBroker
}

// apiRoute is a path below /api/, in which a segment that begins with a colon is a variable. If serve returns nil, the
// response has no body.
type apiRoute struct {
	method, path string
	serve        func(*apiCall) (any, error)
}

const bindingsPath = "bindings/:vhost/e/:source/:kind/:destination"

var apiRoutes = append([]apiRoute{
	{"GET", "overview", getOverview}, {"GET", "whoami", getUser}, {"GET", "cluster-name", getClusterName},
	{"GET", "aliveness-test/:vhost", checkHealth}, {"GET", "healthchecks/node", checkHealth},
	{"GET", "health/checks/:check", checkHealth},
	{"GET", "health/checks/port-listener/:port", checkListener},
	{"GET", "health/checks/protocol-listener/:protocol", checkListener},

	{"GET", "vhosts", listHosts}, {"GET", "vhosts/:vhost", getHost},
	{"PUT", "vhosts/:name", putHost}, {"DELETE", "vhosts/:name", deleteHost},

	{"GET", "queues/detailed", listDetailedQueues},
	{"GET", "queues", listQueues}, {"GET", "queues/:vhost", listQueues}, {"GET", "queues/:vhost/:queue", getQueue},
	{"PUT", "queues/:vhost/:queue", putQueue}, {"DELETE", "queues/:vhost/:queue", deleteQueue},
	{"DELETE", "queues/:vhost/:queue/contents", purgeQueue}, {"GET", "queues/:vhost/:queue/bindings", listQueueBindings},

	{"GET", "exchanges", listExchanges}, {"GET", "exchanges/:vhost", listExchanges},
	{"GET", "exchanges/:vhost/:exchange", getExchange}, {"PUT", "exchanges/:vhost/:exchange", putExchange},
	{"DELETE", "exchanges/:vhost/:exchange", deleteExchange},
	{"GET", "exchanges/:vhost/:exchange/bindings/:end", listExchangeBindings},

	{"GET", "bindings", listBindings}, {"GET", "bindings/:vhost", listBindings},
	{"GET", bindingsPath, listBindingsBetween}, {"POST", bindingsPath, postBinding},
	{"GET", bindingsPath + "/:properties", getBinding}, {"DELETE", bindingsPath + "/:properties", deleteBinding},

	{"POST", "exchanges/:vhost/:exchange/publish", publishMessage}, {"POST", "queues/:vhost/:queue/get", getMessages},

	{"GET", "nodes", listNodes}, {"GET", "nodes/:node", getNode},
	{"GET", "connections", listClients(showConnections)},
	{"GET", "vhosts/:vhost/connections", listClients(showConnections)},
	{"GET", "connections/username/:user", listClients(showConnections)},
	{"DELETE", "connections/username/:user", deleteConnections},
	{"GET", "connections/:connection", getConnection}, {"DELETE", "connections/:connection", deleteConnections},
	{"GET", "connections/:connection/channels", listClients(showChannels)},
	{"GET", "channels", listClients(showChannels)}, {"GET", "vhosts/:vhost/channels", listClients(showChannels)},
	{"GET", "channels/:channel", getChannel},
	{"GET", "consumers", listClients(showConsumers)}, {"GET", "consumers/:vhost", listClients(showConsumers)},

	{"GET", "definitions", exportDefinitions}, {"GET", "definitions/:vhost", exportDefinitions},
	{"POST", "definitions", importDefinitions}, {"POST", "definitions/:vhost", importDefinitions},
}, policyRoutes...)

var errNoSuchPath = wire.Errorf(wire.NotFound,
	"weir serves only overview, health checks, nodes, vhosts, queues, exchanges, bindings, policies, connections, "+
		"channels, consumers and definitions below /api/; for users and permissions, run weir user and weir acl")

// match returns the values of the route's variables in a path, or nil if the path does not match.
func (r apiRoute) match(path string) map[string]string {
	pattern, segments := strings.Split("/api/"+r.path, "/"), strings.Split(strings.TrimSuffix(path, "/"), "/")
	if len(pattern) != len(segments) {
		return nil
	}
	variables := map[string]string{}
	for i, want := range pattern {
		segment, err := url.PathUnescape(segments[i])
		name, isVariable := strings.CutPrefix(want, ":")
		switch {
		case err != nil || !isVariable && segment != want:
			return nil
		case isVariable:
			variables[name] = segment
		}
	}
	return variables
}

func (k *apiCall) serve() (_ any, err error) {
	path, query, _ := strings.Cut(k.request.Target, "?")
	k.query, err = url.ParseQuery(query)
	if err != nil {
		return nil, precondition("malformed query: %v", err)
	}
	var allowed []string
	for _, r := range apiRoutes {
		k.path = r.match(path)
		switch {
		case k.path == nil:
		case r.method == k.request.Method || r.method == "GET" && k.request.Method == "HEAD":
			return k.follow(r)
		case !slices.Contains(allowed, r.method):
			allowed = append(allowed, r.method)
		}
	}
	if len(allowed) == 0 {
		return nil, errNoSuchPath
	}
	k.setHeader("Allow", strings.Join(allowed, ", "))
	return nil, &apiError{
		status: statusBadMethod, Kind: "method_not_allowed", Reason: "use " + strings.Join(allowed, " or "),
	}
}

func (k *apiCall) follow(r apiRoute) (any, error) {
	k.bus = k.s.deps.Bus.For(k.client)
	k.hosts = bus.Hosts(k.bus)
	k.client.ChargeRequest(0)
	if err := k.bus.Routes().Sync(k.sc); err != nil {
		return nil, err
	}
	if name, named := k.path["vhost"]; named {
		vhost, err := k.hosts.Get(name)
		if err != nil {
			return nil, err
		}
		k.topology = *k.in(vhost)
	}
	result, err := r.serve(k)
	if row, isObject := result.(object); isObject && row["items"] == nil {
		k.keepColumns(row)
	}
	return result, err
}

func (k *apiCall) in(vhost bus.VirtualHost) *topology {
	return &topology{sc: k.sc, bus: k.hosts.Enter(vhost), vhost: vhost}
}

func (k *apiCall) setHeader(name, value string) {
	k.response.Header = append(k.response.Header, httpwire.Field{Name: name, Value: value})
}

func (k *apiCall) finish(result any) *httpwire.Response {
	r := &k.response
	if r.Status == statusUnauthorized {
		k.setHeader("WWW-Authenticate", `Basic realm="weir"`)
	}
	if result == nil {
		r.Status = cmp.Or(r.Status, statusNoContent)
		return r
	}
	r.Status = cmp.Or(r.Status, statusOK)
	r.Streamed = jsonLength(result)
	k.setHeader("Content-Type", "application/json")
	return r
}

// stored returns the result of a PUT or a POST: no body, and status 201 if something was created.
func (k *apiCall) stored(created bool, err error) (any, error) {
	if created {
		k.response.Status = statusCreated
	}
	return nil, err
}

func (k *apiCall) text() []byte { return bytes.TrimSpace(bytes.TrimPrefix(k.body, []byte("\ufeff"))) }

func (k *apiCall) decode(into any) error { return decodeJSON(k.text(), into) }

// decodeJSON takes an empty body for an empty object.
func decodeJSON(body []byte, into any) error {
	if len(body) == 0 {
		return nil
	}
	if !utf8.Valid(body) {
		return precondition("the body must be JSON in UTF-8")
	}
	err := json.Unmarshal(body, into)
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		return precondition("invalid JSON in line %d: %v", 1+bytes.Count(body[:syntax.Offset], []byte("\n")), err)
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return precondition("%s cannot be a JSON %s", cmp.Or(wrong.Field, "a definition"), wrong.Value)
	}
	if err != nil {
		return precondition("invalid body: %v", err)
	}
	return nil
}

func (k *apiCall) asks(option string) bool { return strings.EqualFold(k.query.Get(option), "true") }
