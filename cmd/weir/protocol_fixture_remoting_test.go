package main

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
)

// The codes of remoting requests and responses.
const (
	remotingSend        = 10
	remotingPull        = 11
	remotingQueryOffset = 14
	remotingCommit      = 15
	remotingSendBack    = 36
	remotingLock        = 41

	remotingListGroups    = 201
	remotingDescribeGroup = 352

	remotingOK        = 0
	remotingNoMessage = 19
)

type remotingFields map[string]string

type remotingFrame struct {
	Code   int            `json:"code"`
	Remark string         `json:"remark"`
	Fields remotingFields `json:"extFields"`
	body   string
}

func remotingTopic(round string) string { return round + "-shipments" }

func remotingGroup(round string) string { return round + "-couriers" }

// remoting makes one call about the first queue of the round's topic, unless fields name another.
func (c protocolClient) remoting(round string, code int, fields remotingFields, body string) (response remotingFrame) {
	request := remotingFrame{Code: code, Fields: remotingFields{
		"topic": remotingTopic(round), "queueId": "0", "consumerGroup": remotingGroup(round),
	}}
	maps.Copy(request.Fields, fields)
	header, err := json.Marshal(request)
	require.NoError(c.t, err)
	const lengthBytes = 4
	prefix := binary.BigEndian.AppendUint32(nil, uint32(lengthBytes+len(header)+len(body)))
	prefix = binary.BigEndian.AppendUint32(prefix, uint32(len(header)))
	k := c.dial(remotingListener)
	k.write(slices.Concat(prefix, header, []byte(body)))
	frame := k.take(int(binary.BigEndian.Uint32(k.take(lengthBytes))))
	require.NoError(c.t, k.conn.Close())
	bodyAt := lengthBytes + binary.BigEndian.Uint32(frame)
	require.NoError(c.t, json.Unmarshal(frame[lengthBytes:bodyAt], &response))
	require.Contains(c.t, []int{remotingOK, remotingNoMessage}, response.Code, response.Remark)
	response.body = string(frame[bodyAt:])
	return response
}

// pull returns the encoded messages from an offset on.
func (c protocolClient) pull(round, topic, offset string) string {
	const hasSubscription = "4"
	return c.remoting(round, remotingPull, remotingFields{
		"topic": topic, "queueOffset": offset, "maxMsgNums": "32", "sysFlag": hasSubscription, "subscription": "*",
	}, "").body
}

func (c protocolClient) locksQueue(round, client string) bool {
	request := fmt.Sprintf(`{"consumerGroup":%q,"clientId":%q,"mqSet":[{"topic":%q}]}`,
		remotingGroup(round), client, remotingTopic(round))
	return strings.Contains(c.remoting(round, remotingLock, nil, request).body, remotingTopic(round))
}

// requireRemotingGroup checks the offset, the lock and the messages, and that the retry still waits.
func (c protocolClient) requireRemotingGroup(round string) {
	require.False(c.t, c.locksQueue(round, "rival"))
	require.True(c.t, c.locksQueue(round, "owner"))
	require.Equal(c.t, "1", c.remoting(round, remotingQueryOffset, nil, "").Fields["offset"])
	messages := c.pull(round, remotingTopic(round), "1")
	require.Contains(c.t, messages, "unread parcel")
	require.Contains(c.t, messages, "TAGS\x01express")
	require.NotContains(c.t, messages, "failed parcel")
	require.Empty(c.t, c.pull(round, "%RETRY%"+remotingGroup(round), "0"))
}

func (c protocolClient) requireRemotingRetry(round string) {
	var messages string
	for messages == "" {
		require.NoError(c.t, c.ctx.Err(), "waiting for the retry")
		time.Sleep(fixturePoll)
		messages = c.pull(round, "%RETRY%"+remotingGroup(round), "0")
	}
	require.Contains(c.t, messages, "failed parcel")
	require.Contains(c.t, messages, "RETRY_TOPIC\x01"+remotingTopic(round))
}
