package remoting

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/config/groupconfig"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
)

func TestSurveysAreGolden(t *testing.T) {
	queues := []queueProgress{{Topic: [16]byte{1}, Partition: 2, Offset: 3, Recent: 4}}
	got, err := json.Marshal(object{
		"question": question{Kind: tellReset, Namespace: "ns.a.", Group: "g", Topic: "t", Queues: queues},
		"findings": findings{
			Sent: 5, Pulled: 6, Groups: []string{"g"}, Pulls: queues, Finished: queues,
			Consumers:     []profile{{"c", "h:1", "GO", 317, "CONSUME_ACTIVELY", "CONSUME_FROM_TIMESTAMP", true}},
			Subscriptions: []topicFilter{{"t", "TAG", "*"}},
		},
	})
	require.NoError(t, err)
	want, err := os.ReadFile("testdata/survey-v1.json")
	require.NoError(t, err)
	require.JSONEq(t, string(want), string(got))
}

func TestStoredGroupSettingsAreGolden(t *testing.T) {
	others := topicconfig.Overrides{{Key: "share.auto.offset.reset", Value: "latest"}}
	stored, err := groupconfig.RocketMQ{Orderly: true, Retries: 3}.Apply(others)
	require.NoError(t, err)
	require.Equal(t, topicconfig.Overrides{
		{Key: "rocketmq.broadcast.enable", Value: "false"}, {Key: "rocketmq.consume.enable", Value: "false"},
		{Key: "rocketmq.from.min.enable", Value: "false"}, {Key: "rocketmq.orderly", Value: "true"},
		others[0], {Key: "share.delivery.count.limit", Value: "4"},
	}, stored)
	stored, err = groupconfig.RocketMQDefaults().Apply(stored)
	require.NoError(t, err)
	require.Equal(t, others, stored)
}

// Whatever the broker accepts, it can store and report back.
func FuzzGroupConfig(f *testing.F) {
	f.Add(`{"groupName":"g","retryMaxTimes":24,"consumeEnable":false,"attributes":{}}`)
	f.Add(`{"retryMaxTimes":1,"groupRetryPolicy":{"type":"CUSTOMIZED"}}`)
	f.Fuzz(func(t *testing.T, body string) {
		var c groupConfig
		if json.Unmarshal([]byte(body), &c) != nil || c.check() != nil {
			return
		}
		_, err := c.settings().Apply(nil)
		require.NoError(t, err)
		asked, err := json.Marshal(c)
		require.NoError(t, err)
		reported, err := json.Marshal(newGroupConfig(c.Name, c.settings()))
		require.NoError(t, err)
		require.Equal(t, string(asked), string(reported))
	})
}
