package main

import (
	"net/http"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/sim/messaging/mqttconn"
)

// hasSafeguards reports whether the release has the formats of feature level 8.
func (r release) hasSafeguards() bool { return r.level >= metadata.LevelSafeguards }

// hasBudget reports whether the fixture stores a request budget, which only an object WAL can have.
func (f protocolFixture) hasBudget() bool { return f.hasSafeguards() && f.diskless }

// requireSafeguards checks what writeSafeguards has stored, except for what is due later.
func (c protocolClient) requireSafeguards(round string) {
	c.requireLongGroup(round)
	c.requireWills(round)
	c.requirePolicies(round)
	c.requireResetGroup(round)
	require.Contains(c.t, string(c.weir("acl", "list")), round+"-typed-")
}

// requireSafeguardsAfterShortLease checks that a message expires by the TTL that a policy gave it on its arrival.
func (c protocolClient) requireSafeguardsAfterShortLease(round string) {
	k := c.dialVirtualHost(policyHost(round))
	require.Equal(c.t, []string{" dead mortal"}, k.awaitMessages("dead"))
	k.close()
}

// longRound names a topic and a group. Above 100 characters, a group's whole name is only in queue state 3.
func longRound(round string) string { return round + strings.Repeat("-long", 20) }

// requireLongGroup lists the group first, because a consumer would store its name again.
func (c protocolClient) requireLongGroup(round string) {
	require.Contains(c.t, c.remoting(round, remotingListGroups, nil, "").body, rocketMQGroup(longRound(round)).Name)
	c.receiveRocketMQ(longRound(round), "waiting#1")
}

// willOf returns the delayed will of a user's client, whose id is the user's name.
func willOf(user string) mqttMessage { return mqttMessage{topic: "wills/" + user, payload: "gone"} }

// requireWills ends two sessions, which makes their wills due. Only the author in session frames 3 tells the broker
// that one of the wills is that of a stored user, who has been deleted since.
func (c protocolClient) requireWills(round string) {
	kept, revoked := round+"-kept", round+"-revoked"
	c.weir("user", "delete", revoked)
	reader := c.dialMQTT(mqttListener, mqttconn.Connect{ClientID: "reader", Clean: true})
	reader.subscribe("wills/#")
	for user, wills := range map[string][]mqttMessage{kept: {willOf(kept)}, revoked: nil} {
		back := mqttMessage{topic: willOf(user).topic, payload: "back"}
		k := c.dialMQTT(mqttListener, mqttconn.Connect{ClientID: user, Clean: true})
		k.publish(back)
		k.disconnect()
		for _, want := range append(wills, back) {
			require.Equal(c.t, want, reader.accept(1)[0])
		}
	}
	reader.disconnect()
}

func policyHost(round string) string { return round + "-governed" }

// requirePolicies overflows a queue whose limit comes from an operator policy, and its dead-lettering from a policy.
func (c protocolClient) requirePolicies(round string) {
	k := c.dialVirtualHost(policyHost(round))
	k.publish("", "work.short", "new")
	require.Equal(c.t, []string{" dead old"}, k.awaitMessages("dead"))
	k.close()
	listed := c.request(managementListener, http.MethodGet, "/api/operator-policies/"+policyHost(round), "")
	require.NotContains(c.t, listed, "message-ttl")
}

func resetGroup(round string) remotingFields {
	return remotingFields{"group": round + "-reset", "consumerGroup": round + "-reset"}
}

// requireResetGroup checks a group's settings, and that the mark of its reset still keeps an old commit out.
func (c protocolClient) requireResetGroup(round string) {
	fields := resetGroup(round)
	settings := c.remoting(round, remotingDescribeGroup, fields, "").body
	require.Contains(c.t, settings, `"consumeMessageOrderly":true`)
	require.Contains(c.t, settings, `"consumeBroadcastEnable":false`)
	fields["commitOffset"] = "2"
	c.remoting(round, remotingCommit, fields, "")
	require.Equal(c.t, "0", c.remoting(round, remotingQueryOffset, fields, "").Fields["offset"])
}
