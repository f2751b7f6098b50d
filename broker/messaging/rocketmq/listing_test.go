package rocketmq_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/manage"
)

func TestGRPCGroupsWithLongNamesAreListed(t *testing.T) {
	r, stem := testrig.NewRocketMQCluster(t), strings.Repeat("g", 254)
	joinAndList := func(groups ...string) (names []string) {
		r.Do(r.Broker(1), func(c *testrig.Client) {
			k := c.GRPC(testrig.GRPCPort)
			k.Route()
			for _, k.Group.Name = range groups {
				k.Expect(0)
			}
			request := kmsg.NewPtrDescribeClusterRequest()
			request.UnknownTags.Set(manage.Tag, (&manage.Request{Op: manage.ListGroups}).Encode())
			testrig.Ask[*kmsg.DescribeClusterResponse](c, request).UnknownTags.Each(func(_ uint32, body []byte) {
				page, err := manage.DecodeResponse[manage.Page[manage.ListedGroup]](body)
				c.Must(err)
				for _, g := range page.Rows {
					names = append(names, g.Name)
				}
			})
		})
		return names
	}
	require.Empty(t, joinAndList()) // which creates the topic
	testrig.QueuesOn(r).StoreLevel7Group(stem + "a")
	require.Regexp(t, `^g{100}#[0-9a-f]{8}$`, strings.Join(joinAndList(), " "))
	require.Equal(t, []string{stem + "a", stem + "b"}, joinAndList(stem+"a", stem+"b"))
}
