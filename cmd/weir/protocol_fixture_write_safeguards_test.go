//go:build integration && fixtures

package main

import (
	"fmt"
	"io"
	"net/http"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/cmd/weir/internal/admin"
	"github.com/weirmq/weir/sim/messaging/mqttconn"
)

// writeSafeguards stores the protocols' formats of feature level 8.
func (c protocolClient) writeSafeguards(round string) {
	c.writeRocketMQGroup(longRound(round))
	c.writeWill(round + "-kept")
	c.writeWill(round + "-revoked")
	c.writePolicies(round)
	c.writeResetGroup(round)
	c.weir("acl", "create", "--principal", "User:"+round, "--operation", "read", "--topic", round+"-typed-",
		"--prefixed")
}

// writeWill leaves an offline MQTT 5 session of a new user, with a will whose delay outlasts any test.
func (c protocolClient) writeWill(user string) {
	const password = "will-password"
	will := willOf(user)
	credentials := []kadm.UpsertSCRAM{
		{User: user, Mechanism: kadm.ScramSha256, Iterations: admin.SCRAMIterations, Password: password},
	}
	require.NoError(c.t, admin.AlterUser(c.ctx, kadm.NewClient(c.Client), user, nil, credentials))
	c.weir("acl", "create", "--principal", "User:"+user, "--operation", "read", "--group", "mqtt:"+user)
	c.weir("acl", "create", "--principal", "User:"+user, "--operation", "write", "--topic", "mqtt:"+will.topic)

	delay := uint32(10 * shortLease.Seconds())
	k := c.dialMQTTVersion(tenantListener, mqttconn.V5, mqttconn.Connect{
		ClientID: user, User: user, Password: password, SessionExpiry: delay,
		Will: &mqttconn.Will{Topic: will.topic, Payload: []byte(will.payload), QoS: 1, Delay: delay},
	})
	k.write(mqttconn.DisconnectWithWill())
	_, _ = io.ReadAll(k.conn) // until the broker closes or resets the connection
}

// writePolicies deletes the policy with the TTL again, so that only the message still has it.
func (c protocolClient) writePolicies(round string) {
	vhost := policyHost(round)
	put := func(path, pattern, definition string) {
		body := fmt.Sprintf(`{"pattern":%q,"apply-to":"queues","definition":{%s}}`, pattern, definition)
		c.request(managementListener, http.MethodPut, path, body)
	}
	c.request(managementListener, http.MethodPut, "/api/vhosts/"+vhost, "{}")
	operator := "/api/operator-policies/" + vhost
	put("/api/policies/"+vhost+"/letters", "^work", `"dead-letter-exchange":"","dead-letter-routing-key":"dead"`)
	put(operator+"/length", "short", `"max-length":1`)
	put(operator+"/ttl", "timed", fmt.Sprintf(`"message-ttl":%d`, shortLease.Milliseconds()))
	k := c.dialVirtualHost(vhost)
	for _, queue := range []string{"dead", "work.short", "work.timed"} {
		k.call(amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: queue, Durable: true})
	}
	k.publish("", "work.short", "old")
	k.publish("", "work.timed", "mortal")
	k.close()
	c.request(managementListener, http.MethodDelete, operator+"/ttl", "")
}

// writeResetGroup resets a group to the start of the topic of writeRemotingGroup.
func (c protocolClient) writeResetGroup(round string) {
	const updateGroup, resetOffsets = 200, 222
	fields := resetGroup(round)
	c.remoting(round, updateGroup, nil,
		fmt.Sprintf(`{"groupName":%q,"consumeMessageOrderly":true,"consumeBroadcastEnable":false}`, fields["group"]))
	fields["commitOffset"] = "1"
	c.remoting(round, remotingCommit, fields, "")
	fields["timestamp"] = "1"
	fields["isForce"] = "true"
	c.remoting(round, resetOffsets, fields, "")
}
