package remoting

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/metadata"
)

const (
	// clusterName is RocketMQ's default, which its quick starts and most scripts pass to mqadmin.
	clusterName = "DefaultCluster"
	// callsAtOnce bounds the partitions, topics or brokers on which one request works at a time.
	callsAtOnce = 32
	// rowBytes is the memory of a topic, a group or a queue in a response, with its encoding.
	rowBytes = 1 << 10
)

// administration returns the operation of an administrator's request.
func administration(serve func(*call) error, body bodyKind) operation {
	run := func(k *call) error {
		// A script's previous command may have gone to another broker.
		if err := k.s.Topics.CatchUp(k.sc); err != nil {
			return err
		}
		if !k.s.Member.HasLevel(metadata.LevelSafeguards) {
			return refuse(codeUnsupported, "%s", session.NeedsLevel("RocketMQ's administration", metadata.LevelSafeguards))
		}
		return serve(k)
	}
	return operation{run: run, body: body, administers: true}
}

// holdRows takes the memory for a response with so many rows.
func (k *call) holdRows(rows int) error { return k.hold(rows*rowBytes, waitMax) }

// each calls fn for 0 to n-1, concurrently.
func (k *call) each(n int, fn func(sc *host.Scope, i int) error) error {
	return fanout.Each(k.sc, k.s.h, n, callsAtOnce, fn)
}

// brokerData describes the one broker that clients see.
func (c *conn) brokerData() object {
	const master = "0"
	return object{"brokerName": brokerName, "cluster": clusterName, "brokerAddrs": object{master: c.address}}
}

func (k *call) describeCluster() error {
	return k.respondWith(object{
		"brokerAddrTable":  object{brokerName: k.c.brokerData()},
		"clusterAddrTable": object{clusterName: []string{brokerName}},
	})
}

// brokerStatus responds with the traffic of remoting clients at all brokers.
func (k *call) brokerStatus() error {
	if err := k.client.Authorize(requestName, acl.Describe, acl.Cluster, acl.ClusterName); err != nil {
		return err
	}
	found, err := k.survey(question{Kind: askTraffic})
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
		"weirBrokers":       strconv.Itoa(len(k.s.Member.Brokers())),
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

// shown returns the client's name of a stored topic or group.
func (k *call) shown(stored string) string { return clientName(k.client.Namespace.Strip(stored)) }

func (k *call) queueOf(t *replica.Topic, index int32) messageQueue {
	return messageQueue{Topic: k.shown(t.Name), BrokerName: brokerName, QueueID: int64(index)}
}

// describedTopic returns a topic that the client may describe. Unlike topic, it never creates one.
func (k *call) describedTopic(name string) (*replica.Topic, error) {
	if err := k.authorizeAdmin(name, acl.Describe); err != nil {
		return nil, err
	}
	return k.find(name)
}

// authorizeAdmin is authorize for an administrator, who needs op on the group of a retry topic, instead of Read.
func (k *call) authorizeAdmin(topic string, op acl.Operation) error {
	if group, isRetry := strings.CutPrefix(topic, retryPrefix); isRetry {
		_, err := k.groupFor(op, group)
		return err
	}
	return k.authorize(topic, op)
}

// maySee reports whether a topic belongs in the client's listings.
func (k *call) maySee(t *replica.Topic) bool {
	if t == nil || t.Internal || t.Deleting || !k.client.Namespace.Owns(t.Name) {
		return false
	}
	if group, isRetry := strings.CutPrefix(k.shown(t.Name), retryPrefix); isRetry {
		return k.maySeeGroup(k.stored(group))
	}
	return k.client.Permissions().May(acl.Describe, acl.Topic, t.Name)
}

func (k *call) maySeeGroup(stored string) bool {
	return k.client.Permissions().May(acl.Describe, acl.Group, stored)
}
