package amqp

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/weirmq/weir/broker/internal/access/acl"
	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/internal/host"
)

// decodedRowCopies is how many times the size of its JSON a row takes as an object.
const decodedRowCopies = 5

var errNoSuchClient = wire.Errorf(wire.NotFound, "no open connection or channel has that name; list them again")

// clientList is the result of a clientQuery from all brokers.
type clientList struct {
	rows                  []object
	connections, channels int64
}

// mayOnClients applies the rule of weir's own commands for connections. Having a connection's user grants nothing,
// because a whole fleet may share that.
func (k *apiCall) mayOnClients(op acl.Operation) bool {
	rights := k.client.Permissions()
	return rights.HasFullAccess() || rights.May(op, acl.Cluster, acl.ClusterName)
}

// queryOfPath returns a query for the connections that the request's path selects.
func (k *apiCall) queryOfPath(action clientAction) clientQuery {
	return clientQuery{
		Action: action, By: k.client.Identity, VHost: k.vhost.Name, User: k.path["user"], Connection: k.path["connection"],
	}
}

// askForClients runs a query on all brokers. It finds nothing for a user who lacks the right to it.
func (k *apiCall) askForClients(query clientQuery) (list clientList, _ error) {
	list.rows = []object{}
	needed := acl.Describe
	if query.Action == closeConnections {
		needed = acl.Alter
	}
	// An empty name in the path must not select everybody.
	if !k.mayOnClients(needed) || slices.Contains(slices.Sorted(maps.Values(k.path)), "") {
		return list, nil
	}
	var turn host.Semaphore // not a mutex, because its holder may wait for memory
	turn.Init(k.s.h, 1)
	err := k.eachBroker(func(sc *host.Scope, broker int32) error {
		for next := query; ; {
			response, err := k.s.ask(sc, broker, peerRequest{Clients: &next})
			if err != nil {
				return err
			}
			if err := turn.Acquire(sc, 1); err != nil {
				return err
			}
			err = k.addPage(&list, &response.Clients)
			turn.Release(1)
			if err != nil || response.Clients.Next == nil {
				return err
			}
			next.From = *response.Clients.Next
		}
	})
	return list, err
}

func (k *apiCall) addPage(list *clientList, page *clientPage) error {
	list.connections += page.Connections
	list.channels += page.Channels
	for _, text := range page.Rows {
		if err := k.admitListed(decodedRowCopies * len(text)); err != nil {
			return err
		}
		row, err := decodeRow(text)
		if err != nil {
			return err
		}
		list.rows = append(list.rows, row)
	}
	return nil
}

// decodeRow decodes the columns by which a list can be sorted. Nested objects stay JSON, which takes far less memory.
func decodeRow(text []byte) (object, error) {
	var cells map[string]json.RawMessage
	err := json.Unmarshal(text, &cells)
	row := make(object, len(cells))
	for _, column := range slices.Sorted(maps.Keys(cells)) {
		var scalar any
		if cell := cells[column]; cell[0] == '{' || json.Unmarshal(cell, &scalar) != nil {
			row[column] = cell
		} else {
			row[column] = scalar
		}
	}
	return row, err
}

func listClients(action clientAction) func(*apiCall) (any, error) {
	return func(k *apiCall) (any, error) {
		if err := k.beginListing(); err != nil {
			return nil, err
		}
		list, err := k.askForClients(k.queryOfPath(action))
		if err != nil {
			return nil, err
		}
		if list.connections == 0 && k.path["connection"] != "" {
			return nil, k.noSuchClient()
		}
		// Consumers have no name to sort by, and their pages must not depend on which broker has responded first.
		slices.SortStableFunc(list.rows, func(a, b object) int {
			return compareCells(a["channel_details"], b["channel_details"])
		})
		return k.list(list.rows, nil)
	}
}

func (k *apiCall) noSuchClient() error { return cmp.Or[error](k.requireAllBrokers(), errNoSuchClient) }

func (k *apiCall) findClient(query clientQuery) (object, error) {
	list, err := k.askForClients(query)
	if len(list.rows) == 0 {
		return nil, cmp.Or(err, k.noSuchClient())
	}
	return list.rows[0], err
}

func getConnection(k *apiCall) (any, error) { return k.findClient(k.queryOfPath(showConnections)) }

func getChannel(k *apiCall) (any, error) {
	connection, suffix, _ := strings.Cut(k.path["channel"], " (")
	number, err := strconv.ParseUint(strings.TrimSuffix(suffix, ")"), 10, 16)
	if err != nil || number == 0 || connection == "" {
		return nil, errNoSuchClient
	}
	query := clientQuery{Action: showChannels, By: k.client.Identity, Connection: connection, Channel: uint16(number)}
	row, err := k.findClient(query)
	if err != nil {
		return nil, err
	}
	return row, k.addConsumers(row, query)
}

// addConsumers adds the consumers that a query selects to the row of a queue or a channel.
func (k *apiCall) addConsumers(row object, query clientQuery) error {
	const column = "consumer_details"
	if !k.wantsFromPeers(column) {
		return nil
	}
	if row["consumers"] == int64(0) { // autoscalers poll idle queues, and each query visits every connection
		row[column] = []object{}
		return nil
	}
	query.Action = showConsumers
	list, err := k.askForClients(query)
	row[column] = list.rows
	return err
}

// deleteConnections closes one connection, or all of a user.
func deleteConnections(k *apiCall) (any, error) {
	if !k.client.Permissions().HasFullAccess() {
		if err := k.client.Authorize("Disconnect", acl.Alter, acl.Cluster, acl.ClusterName); err != nil {
			return nil, err
		}
	}
	query := k.queryOfPath(closeConnections)
	query.Reason = fmt.Sprintf("%.200s", cmp.Or(k.request.Header.Get("X-Reason"), "Closed via management plugin"))
	list, err := k.askForClients(query)
	switch {
	case err != nil:
		return nil, err
	case query.User != "":
		return nil, k.requireAllBrokers()
	case list.connections == 0:
		return nil, k.noSuchClient()
	}
	return nil, nil
}
