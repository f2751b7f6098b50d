package broker_test

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/internal/messaging/remoting/remotingwire"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/manage"
	pb "github.com/weirmq/weir/internal/rocketmqpb"
	"github.com/weirmq/weir/internal/usage"
	"github.com/weirmq/weir/metadata"
)

// The remoting ports of rocketCluster.
const remotingPort, signedRemotingPort = "9876", "9877"

// remoter is a remoting client. Its requests are about queue 0 of wireTopic and the group "g", unless they name others.
type remoter struct {
	*wire
	id      string
	key     accessKey
	notices int // that the members have changed
}

func (c *wire) remoter(m *member, id string) *remoter {
	return &remoter{wire: c.to(m).rocket(remotingPort).wire, id: id}
}

// noResponse is a code for remoter.call.
const noResponse = -1

// call sends fields of the form name=value, and expects a code in the response.
func (k *remoter) call(code, want int16, body string, fields ...string) *remotingwire.Frame {
	k.t.Helper()
	f := &remotingwire.Frame{Encoding: remotingwire.Binary, Code: code, Body: []byte(body), Fields: remotingwire.Fields{
		{Name: "topic", Value: wireTopic},
		{Name: "queueId", Value: "0"},
		{Name: "consumerGroup", Value: "g"},
		{Name: "maxMsgNums", Value: "32"},
		{Name: "AccessKey", Value: k.key.id},
	}}
	for _, field := range fields {
		name, value, _ := strings.Cut(field, "=")
		f.Fields.Set(name, value)
	}
	mac := hmac.New(sha1.New, []byte(k.key.secret))
	f.Fields.Sort()
	for _, field := range f.Fields {
		mac.Write([]byte(field.Value))
	}
	mac.Write(f.Body)
	f.Fields.Set("Signature", base64.StdEncoding.EncodeToString(mac.Sum(nil)))
	slices.Reverse(f.Fields) // the broker must not rely on their order
	k.connect()
	k.conn.SetDeadlines(k.h.Now().Add(time.Minute), 0)
	_, err := k.conn.Write(append(f.Head(), body...))
	k.must(err)
	if want == noResponse {
		k.conn.SetDeadlines(k.h.Now().Add(time.Second), 0)
		_, err := k.conn.Read(make([]byte, 1))
		assert.ErrorIs(k.t, err, host.ErrTimeout)
		return nil
	}
	for f = k.next(); f.Flags&remotingwire.IsResponse == 0; f = k.next() {
		k.notices++
	}
	assert.Equal(k.t, want, f.Code, "request %d %v: %s", code, fields, f.Remark)
	return f
}

func (k *remoter) next() *remotingwire.Frame {
	read := func(n int) []byte {
		b := make([]byte, n)
		_, err := io.ReadFull(k.conn, b)
		k.must(err)
		return b
	}
	prefix, err := remotingwire.DecodePrefix([remotingwire.PrefixBytes]byte(read(remotingwire.PrefixBytes)))
	k.must(err)
	f, err := remotingwire.DecodeHeader(prefix.Encoding, read(prefix.HeaderBytes))
	k.must(err)
	f.Body = read(prefix.BodyBytes)
	return f
}

func (k *remoter) subscribe(tags string, version int) {
	k.call(34, 0, fmt.Sprintf(`{"clientID":%q,"consumerDataSet":[{"groupName":"g","subscriptionDataSet":`+
		`[{"topic":%q,"subString":%q,"subVersion":%d}]}]}`, k.id, wireTopic, tags, version))
}

func (k *remoter) locks() bool {
	body := fmt.Sprintf(`{"consumerGroup":"g","clientId":%q,"mqSet":[{"topic":%q}]}`, k.id, wireTopic)
	return strings.Contains(string(k.call(41, 0, body).Body), wireTopic)
}

func TestRemotingPullsSayWhereToGoOn(t *testing.T) {
	r := rocketCluster(t, metadata.LevelNewest)
	r.do(r.broker(1), func(c *wire) {
		k := c.remoter(r.broker(1), "a")
		assert.Contains(t, string(k.call(105, 0, "").Body), `"readQueueNums":4`)
		k.call(10, 0, "first", "properties=TAGS\x01x")
		k.call(11, 24, "", "queueOffset=0")
		k.subscribe("y", 1)
		k.call(11, 25, "", "queueOffset=0", "subVersion=2")
		for offset, code := range []int16{20, 19, 21} {
			assert.Equal(t, "1", k.call(11, code, "", fmt.Sprint("queueOffset=", offset)).Fields.Get("nextBeginOffset"))
		}
		k.subscribe("x", 2)
		assert.Contains(t, string(k.call(11, 0, "", "queueOffset=0", "subVersion=2").Body), "first")

		k.call(25, 3, "a body to skip")
		k.call(10, 13, strings.Repeat("x", 4<<20+1))
		k.call(10, 13, "not compressed", "sysFlag=1")
		k.call(10, 13, "x", "properties=TIMER_DELAY_SEC\x01700000")
		k.call(320, 13, "no batch")
		k.call(10, 29, "x", "queueId=4")
		k.call(15, 29, "", "commitOffset=soon")
		k.call(46, 23, `{"subscriptionData":{"expressionType":"SQL92","subString":"a >"}}`)
		assert.Equal(t, "1", k.call(30, 0, "").Fields.Get("offset"))
	})
}

func TestRemotingMembersAndLocksOutliveTheirCoordinator(t *testing.T) {
	r := rocketCluster(t, metadata.LevelNewest)
	r.do(r.broker(1), func(c *wire) {
		a := c.remoter(r.broker(1), "a")
		a.call(105, 0, "")
		assert.True(t, a.locks())
		a.call(15, 0, "", "commitOffset=7")
		c.idle(15 * time.Second) // until it is uploaded
	})
	next := r.other(r.coordinator("g"))
	r.giveGroup(&next.id)
	r.until(time.Minute, "it moves", func() bool { return r.newest() == next.id })
	r.do(next, func(c *wire) {
		a, b := c.remoter(r.other(next), "a"), c.remoter(next, "b")
		assert.False(t, b.locks())
		assert.True(t, a.locks())
		assert.Equal(t, "7", b.call(14, 0, "").Fields.Get("offset"))
		a.subscribe("*", 1)
		b.subscribe("*", 1)
		c.idle(61 * time.Second)
		assert.True(t, b.locks())
		assert.Contains(t, string(a.call(38, 0, "").Body), `["a","b"]`)
		a.notices = 0
		b.close()
		c.idle(time.Second)
		assert.Contains(t, string(a.call(38, 0, "").Body), `["a"]`)
		assert.Equal(t, 1, a.notices)

		const unknownMember = 25
		reset := commitOf(8, "g", "", -1, 0, broker.ResetMetadata)
		assert.EqualValues(t, unknownMember, c.committed(reset))
		a.call(35, 0, "")
		assert.Zero(t, c.committed(reset))
		assert.Equal(t, "0", a.call(14, 0, "").Fields.Get("offset"))
	})
}

func TestARocketMQGroupHasRemotingOrGRPCClients(t *testing.T) {
	r := rocketCluster(t, metadata.LevelNewest)
	r.do(r.broker(1), func(c *wire) {
		k, grpc := c.remoter(r.broker(1), "a"), c.rocket(rocketPort)
		k.call(105, 0, "")
		k.call(10, 0, "a1")
		grpc.expect(2, "a1#1")
		assert.Contains(t, k.call(11, 29, "", "queueOffset=0", "sysFlag=4").Remark, "gRPC clients read")
		k.call(15, 29, "", "commitOffset=0")
		k.call(15, 0, "", "commitOffset=0", "consumerGroup=other")
		grpc.group.Name = "other"
		assert.Contains(t, grpc.statusIn(grpc.call("ReceiveMessage", grpc.receiveRequest(0))), "remoting clients read")
	})
}

func TestRemotingKeepsToTenantsAndACLs(t *testing.T) {
	r := rocketTenants(t)
	r.do(r.broker(1), func(c *wire) {
		as := func(key accessKey) *remoter { return &remoter{wire: c.rocket(signedRemotingPort).wire, key: key} }
		key, _ := c.createKey("stranger")
		a, b, stranger := as(r.keys["a"]), as(r.keys["b"]), as(key)
		b.call(105, 0, "")
		assert.NotContains(t, a.call(10, 17, "x").Remark, "ns.")
		a.call(105, 16, "") // four partitions exceed its limit
		for _, code := range []int16{105, 10, 11, 30, 38} {
			stranger.call(code, 16, "")
			stranger.call(code, 16, "", "topic=%RETRY%g")
		}
		stranger.call(14, noResponse, "") // an error would make a client of RocketMQ 4 skip its backlog
		as(accessKey{}).call(14, noResponse, "")
		a.call(14, noResponse, "")
		as(accessKey{}).call(105, 16, "")
		b.key.secret = "wrong"
		b.call(105, 16, "")

		// The groups share a coordinator, at which the tenant may have two.
		a.call(105, 0, "", "topic=%RETRY%g")
		for n, codes := 0, []int16{0, 0, 29}; len(codes) > 0; n++ {
			if c.coordinatorFrom(fmt.Sprint("ns.a.g", n)) == 1 {
				a.call(15, codes[0], "", "topic=%RETRY%g", "commitOffset=0", fmt.Sprint("consumerGroup=g", n))
				codes = codes[1:]
			}
		}
	})
}

func TestANewRemotingGroupStartsAnUntrimmedQueueAtZero(t *testing.T) {
	r := rocketCluster(t, metadata.LevelNewest)
	r.do(r.broker(1), func(c *wire) {
		k := c.remoter(r.broker(1), "a")
		k.call(105, 0, "")
		k.call(10, 0, "sent before the consumer starts")
		assert.Equal(t, "0", k.call(14, 0, "").Fields.Get("offset"))
		k.call(14, 22, "", "setZeroIfNotFound=false")
	})
	r.do(r.broker(r.partition(wireTopic, 0).Owner), func(c *wire) {
		ask[*kmsg.DeleteRecordsResponse](c, &kmsg.DeleteRecordsRequest{
			TimeoutMillis: 30_000, Topics: []kmsg.DeleteRecordsRequestTopic{
				{Topic: wireTopic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 1}}},
			},
		})
		c.remoter(r.broker(1), "a").call(14, 22, "")
	})
}

func TestAnSQLFilterWaitsUntilEveryBrokerKnowsIt(t *testing.T) {
	r := rocketCluster(t, metadata.LevelDelivery-1)
	r.do(r.broker(1), func(c *wire) {
		k := c.rocket(rocketPort)
		k.route()
		request := k.receiveRequest(0)
		request.FilterExpression = &pb.FilterExpression{Type: pb.FilterType_SQL, Expression: "a > 1"}
		assert.Regexp(t, "SQL filter.*weir cluster upgrade", k.statusIn(k.call("ReceiveMessage", request)))
	})
}

func TestRemotingTenantsAreSeparateAndMetered(t *testing.T) {
	r := rocketTenants(t)
	used := usage.Counts{ConnectionMs: 5000}
	r.do(r.broker(1), func(c *wire) {
		root := c.remoter(r.broker(1), "root")
		root.call(105, 0, "")
		root.call(10, 0, "of no tenant")
		root.call(15, 0, "", "commitOffset=1")
		b := &remoter{wire: c.counted(signedRemotingPort, &used), key: r.keys["b"]}
		hangUp := c.h.Now().Add(5 * time.Second)
		b.call(105, 0, "")
		b.call(10, 0, "its own")
		assert.Equal(t, "0", b.call(14, 0, "").Fields.Get("offset"))
		assert.Contains(t, string(b.call(11, 0, "", "queueOffset=0", "sysFlag=4", "maxMsgNums=1").Body), "its own")
		c.idle(hangUp.Sub(c.h.Now()))
		b.close()
		c.idle(11 * time.Second)
	})
	r.requireTraffic("b", used)
}

func TestRemotingSubscriptionsTakeClientMemory(t *testing.T) {
	q := withClientMemory(t, 1<<20)
	q.do(q.broker(1), func(c *wire) {
		heartbeat := func(groups int) string {
			var list []string
			for i := range groups {
				list = append(list, fmt.Sprintf(`{"groupName":"g%d","messageModel":"BROADCASTING"}`, i))
			}
			return `{"clientID":"a","consumerDataSet":[` + strings.Join(list, ",") + "]}"
		}
		greedy, other := c.remoter(q.broker(1), "a"), c.remoter(q.broker(1), "b")
		assert.Contains(t, greedy.call(34, 2, heartbeat(120)).Remark, "--memory")
		other.call(105, 0, "")
		other.call(10, 0, "producers go on")
		greedy.close()
		c.idle(2 * time.Second)
		other.call(34, 0, heartbeat(10))
	})
}

func TestGRPCGroupsAreListedForThoseWhoMaySeeThem(t *testing.T) {
	r := rocketTenants(t)
	r.do(r.broker(1), func(c *wire) {
		c.createKey("stranger")
		for _, user := range []string{"a", "b"} {
			k := c.rocket(signedRocketPort)
			k.sign(r.keys[user], c.h.Wall())
			k.group.Name = "of-" + user
			k.route()
			k.expect(0)
		}
		list := func(k *wire) (names []string) {
			request := kmsg.NewPtrDescribeClusterRequest()
			request.UnknownTags.Set(manage.Tag, (&manage.Request{Op: manage.ListGroups}).Encode())
			ask[*kmsg.DescribeClusterResponse](k, request).UnknownTags.Each(func(_ uint32, body []byte) {
				page, err := manage.DecodeResponse[manage.Page[manage.ListedGroup]](body)
				c.must(err)
				for _, g := range page.Rows {
					names = append(names, g.Name)
				}
			})
			return names
		}
		as := func(user string) *wire {
			k := c.rocket("9095").wire
			assert.Zero(t, k.logIn("PLAIN", saslPlain(2, user, "pw")).ErrorCode)
			return k
		}
		assert.Equal(t, []string{"ns.a.of-a", "ns.b.of-b"}, list(c))
		assert.Equal(t, []string{"of-a"}, list(as("a")))
		assert.Empty(t, list(as("stranger")))
	})
}

func TestASuspendedBrokerClosesItsRemotingPort(t *testing.T) {
	r := rocketCluster(t, metadata.LevelNewest)
	m := r.broker(1)
	r.do(m, func(c *wire) {
		m.on(0, func(*host.Scope) { m.b.SuspendClients("a test") })
		c.idle(time.Second)
		k := c.remoter(m, "a")
		k.connect()
		assert.Empty(t, k.rest(c.h.Now().Add(2*time.Second)))
		_, err := c.h.Network().Dial(c.sc, k.addr)
		assert.ErrorIs(t, err, host.ErrRefused)
		m.on(0, func(*host.Scope) { m.b.ResumeClients() })
		c.idle(time.Second)
		c.remoter(m, "a").call(105, 0, "")
	})
}
