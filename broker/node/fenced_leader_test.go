package node_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/httpwire"
	"github.com/weirmq/weir/internal/httpwire/simhttp"
	"github.com/weirmq/weir/internal/rpc"
)

const sqsListen = ":9324"

// callSQS returns the body of a node's response.
func callSQS(sc *host.Scope, h host.Host, machine, action, body string) (string, error) {
	conn, err := h.Network().Dial(sc, machine+sqsListen)
	if err != nil {
		return "", err
	}
	defer func() { _ = conn.Close() }() // it may have been reset
	resp, err := simhttp.NewClient(conn).Do(httpwire.Request{
		Method: "POST", Target: "/", Host: "weir",
		Header: httpwire.Header{"X-Amz-Target": {"AmazonSQS." + action}, "Content-Type": {"application/x-amz-json-1.0"}},
	}, []byte(body))
	if err != nil {
		return "", err
	}
	if resp.Status >= 300 {
		return "", fmt.Errorf("%s: status %d: %s", action, resp.Status, resp.Body)
	}
	return string(resp.Body), nil
}

func TestALongPollLeavesAFencedLeader(t *testing.T) {
	const queue = `"QueueUrl":"http://weir/000000000000/` + testTopic + `"`
	c := deviceCrowd(t, 5, func(p *peer) {
		p.cfg.Listeners.HTTP, p.cfg.Listeners.SQS = simhttp.Framing{}, []broker.Listener{{Listen: sqsListen}}
		if p.id <= 3 { // so that the cut causes no election
			p.cfg.Roles = rpc.RoleController
		}
	})
	entry, leader := c.list[3], c.list[4]
	require.NoError(t, c.client(entry, func(k *client) error {
		_, err := callSQS(k.sc, k.h, entry.m.Name(), "CreateQueue", `{"QueueName":"`+testTopic+`"}`)
		return err
	}))
	c.until(10*time.Second, "the queue has a leader", func() bool { return c.owner(entry, 0) != nil })
	if c.owner(entry, 0) == entry {
		entry, leader = leader, entry
	}
	var received string
	var err error
	c.clients.Host().Go(nil, "test.receive", func(sc *host.Scope) {
		received, err = callSQS(sc, c.clients.Host(), entry.m.Name(), "ReceiveMessage", `{`+queue+`,"WaitTimeSeconds":20}`)
	})
	c.pass(2 * time.Second)

	c.cutLinks(leader, c.list...)
	c.until(8*time.Second, "the queue fails over", func() bool { return c.owner(entry, 0) == entry })
	require.NoError(t, c.client(entry, func(k *client) error {
		_, err := callSQS(k.sc, k.h, entry.m.Name(), "SendMessage", `{`+queue+`,"MessageBody":"after the failover"}`)
		return err
	}))
	c.pass(2 * time.Second)
	require.NoError(t, err)
	require.Contains(t, received, "after the failover")
}
