package sqs_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

func TestSubscriptionsAreStoredSinglyBesideThoseOfLevel6(t *testing.T) {
	const (
		many     = bus.CopiesAtOnce + 50 // more than one entity has room for
		path     = " /topics/news/subscriptions/"
		endpoint = "<Subscription><Endpoint>acs:mns:r:0:queues/" + testrig.Topic + "</Endpoint></Subscription>"
	)
	q := testrig.QueuesOn(testrig.NewHTTPCluster(t, "root", "root"))
	mns := func(want, line, body string) {
		q.Via = q.Other(q.Via)
		q.Do(q.Via, func(c *testrig.Client) { assert.Regexp(t, "(?s)^"+want, c.HTTP(testrig.MNSPort).MNS(line, body), line) })
	}
	entities := func() (n int) {
		require.NoError(t, q.World.Do(q.Control, func(host.Host, *host.Scope) error {
			q.Controller.Read(func(s *metadata.State) { n = len(s.Entities().Names(metadatapb.EntityKind_ENTITY_KIND_BINDING)) })
			return nil
		}))
		return n
	}
	mns("404.*TopicNotExist", "PUT"+path+"old", endpoint)
	q.StoreLevel6Subscriptions()
	for i := range many {
		mns("201", fmt.Sprint("PUT", path, "new", i), endpoint)
	}
	q.Pass(time.Minute) // until a sweep is due
	for _, name := range []string{"old", "new"} {
		mns("204", "PUT"+path+name+"1", endpoint)
		mns("409", "PUT"+path+name+"1", strings.Replace(endpoint, ":r:", ":other:", 1))
		mns("204", "PUT"+path+name+"1?metaoverride=true", "<Subscription><FilterTag>rare</FilterTag></Subscription>")
		mns("200.*rare", "GET"+path+name+"1", "")
		mns("204", "DELETE"+path+name+"2", "")
		mns("404.*SubscriptionNotExist", "GET"+path+name+"2", "")
	}
	require.Equal(t, many-1, entities())
	mns("200.*/new0<.*/new99<.*/old<", "GET /topics/news/subscriptions", "")
	mns("201", "POST /topics/news/messages", "<Message><MessageBody>a</MessageBody></Message>")
	require.EqualValues(t, many-1, q.Stats().Visible)
	mns("204", "DELETE /topics/news", "")
	require.Zero(t, entities())
}
