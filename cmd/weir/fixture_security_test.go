package main

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/weirmq/weir/controller/metadata"
)

const (
	// fixtureSuperUser is every client of the first listener. Users log in on loginListener, where ACLs restrict them.
	fixtureSuperUser = "User:ANONYMOUS"
	loginListener    = "LOGIN"
)

// fixtureUser is a SCRAM credential. ACLs let the user read fixtureTopic, deny it writing there, and no longer let it
// see transactionTopic.
type fixtureUser struct {
	Name, Password string
	Mechanism      kadm.ScramMechanism
	Revoked        bool // the password was replaced, or the user deleted
}

// fixtureQuota is a consumer_byte_rate so low that any fetch exceeds it.
type fixtureQuota struct {
	ClientID string
	ByteRate float64
}

func (q fixtureQuota) entity() kadm.ClientQuotaEntity {
	return kadm.ClientQuotaEntity{{Type: "client-id", Name: &q.ClientID}}
}

func (o openFixture) loginAddress(t *testing.T) (address string) {
	n := o.nodes[len(o.nodes)-1]
	n.Metadata().Read(func(s *metadata.State) {
		b, _ := s.Broker(n.ID())
		for _, e := range b.Endpoints {
			if e.Listener == loginListener {
				address = fmt.Sprint(e.Host, ":", e.Port)
			}
		}
	})
	require.NotEmpty(t, address)
	return address
}

func (c eventsClient) requireUsers(users []fixtureUser, address string) {
	for _, u := range users {
		auth := scram.Auth{User: u.Name, Pass: u.Password}
		mechanism := auth.AsSha256Mechanism()
		if u.Mechanism == kadm.ScramSha512 {
			mechanism = auth.AsSha512Mechanism()
		}
		user := newEventsClient(c.t, []string{address}, kgo.SASL(mechanism), kgo.ConsumeTopics(fixtureTopic))
		user.shift = c.shift
		if u.Revoked {
			require.ErrorIs(c.t, user.Ping(c.ctx), kerr.SaslAuthenticationFailed, "%+v", u)
		} else {
			require.NoError(c.t, user.Ping(c.ctx), "%+v", u)
			user.requireReadOnly()
		}
		user.Close()
	}
}

func (c eventsClient) requireReadOnly() {
	require.NoError(c.t, c.PollFetches(c.ctx).Err())
	require.ErrorIs(c.t, c.produce(0, 1), kerr.TopicAuthorizationFailed)
	req := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: kmsg.StringPtr(transactionTopic)}}}
	resp, err := req.RequestWith(c.ctx, c)
	require.NoError(c.t, err)
	require.ErrorIs(c.t, kerr.ErrorForCode(resp.Topics[0].ErrorCode), kerr.TopicAuthorizationFailed)
}

// throttleSignal is a franz-go hook that reports a throttled response.
type throttleSignal chan struct{}

func (s throttleSignal) OnBrokerThrottle(kgo.BrokerMetadata, time.Duration, bool) {
	select {
	case s <- struct{}{}:
	default:
	}
}

func (c eventsClient) requireQuotas(quotas []fixtureQuota) {
	var want kadm.DescribedClientQuotas
	for _, q := range quotas {
		values := kadm.ClientQuotaValues{{Key: "consumer_byte_rate", Value: q.ByteRate}}
		want = append(want, kadm.DescribedClientQuota{Entity: q.entity(), Values: values})
	}
	described, err := kadm.NewClient(c.Client).DescribeClientQuotas(c.ctx, false, nil)
	require.NoError(c.t, err)
	require.ElementsMatch(c.t, want, described)
	for _, q := range quotas {
		throttled := make(throttleSignal, 1)
		reader := newEventsClient(c.t, c.seeds, kgo.ClientID(q.ClientID), kgo.ConsumeTopics(fixtureTopic),
			kgo.DisableFetchSessions(), kgo.WithHooks(throttled))
		select {
		case <-throttled:
		case <-c.ctx.Done():
			require.Fail(c.t, "the client was not throttled", q.ClientID)
		}
		reader.Close()
	}
}
