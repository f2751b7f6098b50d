package remoting

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/messaging/queueing"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/messaging/remoting/roster"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

const (
	// clusterName is RocketMQ's default, which its quick starts and most scripts pass to mqadmin.
	clusterName = "DefaultCluster"
	// callsAtOnce bounds the partitions, topics or brokers on which one request works at a time.
	callsAtOnce = 32
	// rowBytes is the memory of a topic, a group or a queue in a response, with its encoding.
	rowBytes = 1 << 10
)

// administration serves the requests of administrators, such as those of mqadmin. A Server has one, and its fields
// never change. Its methods use a call for what belongs to one request: the fields, the response, the memory, and the
// client's names and rights.
type administration struct {
	h           host.Host
	member      *session.Member
	topics      *replica.Topics
	admin       *admin.Admin
	forwarder   *forward.Forwarder
	offsets     *offsetFinder
	roster      *roster.Service // has the progress of remoting clients
	queueGroups queueing.Groups // has the progress of gRPC clients
	surveys     rpc.Endpoint
}

// adminOperation returns the operation of an administrator's request.
func adminOperation(serve func(*administration, *call) error, body bodyKind) operation {
	run := func(k *call) error {
		a := k.s.administration
		// A script's previous command may have gone to another broker.
		if err := a.topics.CatchUp(k.sc); err != nil {
			return err
		}
		return serve(a, k)
	}
	return operation{run: run, body: body, administers: true}
}

// holdRows takes the memory for a response with so many rows.
func holdRows(k *call, rows int) error { return k.hold(rows*rowBytes, waitMax) }

// each calls fn for 0 to n-1, concurrently.
func (a *administration) each(sc *host.Scope, n int, fn func(sc *host.Scope, i int) error) error {
	return fanout.Each(sc, a.h, n, callsAtOnce, fn)
}

func (a *administration) describeCluster(k *call) error {
	return k.respondWith(object{
		"brokerAddrTable":  object{brokerName: k.c.brokerData()},
		"clusterAddrTable": object{clusterName: []string{brokerName}},
	})
}

// brokerStatus responds with the traffic of remoting clients at all brokers.
func (a *administration) brokerStatus(k *call) error {
	if err := k.client.Authorize(requestName, acl.Describe, acl.Cluster, acl.ClusterName); err != nil {
		return err
	}
	found, err := a.survey(k, question{Kind: askTraffic})
	if err != nil {
		return err
	}
	pulled := fmt.Sprintf("%.2f", perSecond(found.Pulled, time.Minute))
	table := map[string]string{
		"brokerActive":      "true",
		"brokerVersionDesc": brokerName,
		"putTps":            fmt.Sprintf("%.2f", perSecond(found.Sent, time.Minute)),
		"getTransferredTps": pulled,
		"getTransferedTps":  pulled, // as RocketMQ 4 spells it
		"weirBrokers":       strconv.Itoa(len(a.member.Brokers())),
	}
	// weir has no such pools and no such lock. mqadmin would print "null" for a missing entry.
	table["pageCacheLockTimeMills"] = "-"
	for _, pool := range []string{"send", "pull", "ack"} {
		table[pool+"ThreadPoolQueueSize"] = "-"
		table[pool+"ThreadPoolQueueHeadWaitTimeMills"] = "-"
	}
	return k.respondWith(object{"table": table})
}

// queueRow is what a response says about one queue.
type queueRow[V any] struct {
	queue messageQueue
	value V
}

// respondWithQueues responds with a table of queues and with rates. RocketMQ writes each queue as an object in the
// place of a key, which is not JSON.
func respondWithQueues[V any](k *call, rows []queueRow[V], rates map[string]float64) error {
	body := []byte(`{"offsetTable":{`)
	for i, row := range rows {
		key, _ := json.Marshal(row.queue) // it has only strings and a number
		value, err := json.Marshal(row.value)
		if err != nil {
			return err
		}
		if i > 0 {
			body = append(body, ',')
		}
		body = fmt.Appendf(body, "%s:%s", key, value)
	}
	body = append(body, '}')
	for _, name := range slices.Sorted(maps.Keys(rates)) {
		body = fmt.Appendf(body, ",%q:%.2f", name, rates[name])
	}
	return k.respondWithBody(append(body, '}'))
}

// shownName returns the client's name of a stored topic or group.
func shownName(client *access.Client, stored string) string {
	return clientName(client.Namespace.Strip(stored))
}

// shownTopic returns the client's name of a topic, which differs from Kafka's if that ends in a hash.
func shownTopic(client *access.Client, t *replica.Topic) string {
	return shownName(client, cmp.Or(queuedef.DeclaredOf(t).Name, t.Name))
}

func queueOf(client *access.Client, t *replica.Topic, index int32) messageQueue {
	return messageQueue{Topic: shownTopic(client, t), BrokerName: brokerName, QueueID: int64(index)}
}

// describedTopic returns a topic that the client may describe. Unlike call.topic, it never creates one.
func describedTopic(k *call, name string) (*replica.Topic, error) {
	if err := k.authorizeAdmin(name, acl.Describe); err != nil {
		return nil, err
	}
	return k.find(name)
}

// maySee reports whether a topic belongs in the client's listings.
func maySee(client *access.Client, t *replica.Topic) bool {
	if t == nil || t.Internal || t.Deleting || !client.Namespace.Owns(t.Name) {
		return false
	}
	if group, isRetry := strings.CutPrefix(shownTopic(client, t), retryPrefix); isRetry {
		return maySeeGroup(client, client.Namespace.Add(weirName(group)))
	}
	return client.Permissions().May(acl.Describe, acl.Topic, t.Name)
}

func maySeeGroup(client *access.Client, stored string) bool {
	return client.Permissions().May(acl.Describe, acl.Group, stored)
}
