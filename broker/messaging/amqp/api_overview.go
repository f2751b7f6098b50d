package amqp

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
)

func nodeName(broker int32) string { return fmt.Sprintf("weir@%d", broker) }

func (s *Server) nodeName() string { return nodeName(s.deps.Member.NodeID) }

// unreportedNodeFigures describe the Erlang runtime of a RabbitMQ node. They show as 0, because rabbitmqadmin 2 refuses
// a node without them.
var unreportedNodeFigures = []string{
	"uptime", "run_queue", "processors", "fd_total", "proc_total", "mem_limit", "disk_free_limit",
}

// nodeRows shows the live brokers, which every client may know.
func (k *apiCall) nodeRows() (rows []object, _ error) {
	all, err := k.clusterAlarms()
	if err != nil {
		return nil, err
	}
	raised := map[int32]alarms{}
	for _, b := range all {
		raised[b.broker] = b.alarms
	}
	for _, broker := range k.s.deps.Member.Brokers() {
		row := object{
			"name": nodeName(broker.ID), "type": "disc", "running": true, "rates_mode": "basic",
			"mem_alarm": raised[broker.ID].memory(), "disk_free_alarm": raised[broker.ID].disk(),
			"being_drained": false, "enabled_plugins": []string{}, "os_pid": "0",
		}
		for _, figure := range unreportedNodeFigures {
			row[figure] = 0
		}
		rows = append(rows, row)
	}
	return rows, nil
}

func listNodes(k *apiCall) (any, error) {
	rows, err := k.nodeRows()
	if err != nil {
		return nil, err
	}
	return k.list(rows, nil)
}

func getNode(k *apiCall) (any, error) {
	rows, err := k.nodeRows()
	if err != nil {
		return nil, err
	}
	for _, row := range rows {
		if row["name"] == k.path["node"] {
			return row, nil
		}
	}
	return nil, wire.Errorf(wire.NotFound, "no live broker has the name %.60q", k.path["node"])
}

func (s *Server) clusterName() string { return fmt.Sprint(s.deps.Member.ClusterID) }

func getClusterName(k *apiCall) (any, error) { return object{"name": k.s.clusterName()}, nil }

func getUser(k *apiCall) (any, error) {
	tag := "management"
	if k.client.Permissions().Unrestricted() {
		tag = "administrator"
	}
	return object{"name": k.client.User(), "tags": []string{tag}}, nil
}

func getOverview(k *apiCall) (any, error) {
	inv, err := k.inventory(true, nil)
	if err != nil {
		return nil, err
	}
	queues := queueRows(inv.queues...)
	exchanges := inv.exchangeRows()
	if err := cmp.Or(k.completeQueues(inv.queues...)(queues), k.completeExchanges(exchanges)); err != nil {
		return nil, err
	}
	messages, objects := map[string]int64{}, map[string]int64{}
	sum := func(into map[string]int64, column string) {
		into[column] = 0
		for _, row := range queues {
			n, counted := row[column].(int64)
			if !counted {
				delete(into, column)
				return
			}
			into[column] += n
		}
	}
	sum(messages, "messages")
	sum(messages, "messages_ready")
	sum(messages, "messages_unacknowledged")
	sum(objects, "consumers")
	objects["queues"], objects["exchanges"] = int64(len(queues)), int64(len(exchanges))
	if k.wantsFromPeers("object_totals") {
		clients, err := k.askForClients(k.queryOfPath(countConnections))
		if err != nil {
			return nil, err
		}
		objects["connections"] = clients.connections
		objects["channels"] = clients.channels
	}
	var types []object
	for _, name := range []string{bus.Direct, bus.Fanout, bus.Headers, bus.Topic, delayedType} {
		types = append(types, object{"name": name, "enabled": true})
	}
	overview := object{
		"product_name": "weir", "rabbitmq_version": rabbitVersion, "management_version": rabbitVersion,
		"cluster_name": k.s.clusterName(), "node": k.s.nodeName(), "rates_mode": "basic", "exchange_types": types,
		"queue_totals": messages, "object_totals": objects, "listeners": k.s.listenerRows(),
	}
	if k.wantsFromPeers(statsColumn) {
		overview[statsColumn] = sumStats(slices.Concat(queues, exchanges))
	}
	return overview, nil
}

func (s *Server) listenerRows() (rows []object) {
	for _, e := range s.deps.Gateway.Endpoints() {
		address, port := splitAddress(e.Addr)
		protocol := strings.Replace(strings.ToLower(e.Protocol), "amqp-management", "http", 1)
		rows = append(rows, object{
			"node": s.nodeName(), "protocol": protocol, "ip_address": address, "port": port,
		})
	}
	return rows
}

// healthChecks all ask whether this broker serves clients. The empty name stands for the older paths.
var healthChecks = []string{"", "alarms", "local-alarms", "virtual-hosts", "is-in-service", "ready-to-serve-clients"}

// checkHealth reports whether the broker serves clients. Earlier steps of the request have already checked that the
// broker is not suspended, and that the controllers respond.
func checkHealth(k *apiCall) (any, error) {
	switch {
	case !slices.Contains(healthChecks, k.path["check"]):
		return nil, wire.Errorf(wire.NotFound, "the health checks are port-listener, protocol-listener%s",
			strings.Join(healthChecks, ", "))
	case k.s.draining():
		return k.failCheck("the broker is stopping")
	case !k.s.deps.Serving():
		return k.failCheck("the broker cannot confirm that it owns its partitions")
	case k.path["check"] == "alarms":
		all, err := k.clusterAlarms()
		if err != nil {
			return nil, err
		}
		return k.checkAlarms(all)
	case k.path["check"] == "local-alarms", k.path["check"] == "": // RabbitMQ's older checks fail during an alarm too
		return k.checkAlarms(k.s.localAlarms())
	}
	return object{"status": "ok"}, nil
}

func checkListener(k *apiCall) (any, error) {
	protocol := strings.TrimSuffix(strings.ToLower(k.path["protocol"]), "091")
	for _, row := range k.s.listenerRows() {
		if row["protocol"] == protocol || fmt.Sprint(row["port"]) == k.path["port"] {
			return object{"status": "ok", "protocol": row["protocol"], "port": row["port"]}, nil
		}
	}
	return k.failCheck("no such listener is active")
}

func (k *apiCall) failCheck(reason string) (any, error) {
	k.response.Status = statusUnavailable
	return object{"status": "failed", "reason": reason}, nil
}
