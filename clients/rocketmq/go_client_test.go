//go:build integration && kafka

package rocketmq

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/apache/rocketmq-client-go/v2/admin"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
	"github.com/apache/rocketmq-client-go/v2/rlog"
)

// The admin package returns nil after a refusal, so the test looks at the effect of each call.
func TestGoClient(t *testing.T) {
	rlog.SetLogLevel("fatal")
	addr := startOnObjectWAL(t).Addr("remoting")
	resolver := primitive.NewPassthroughResolver([]string{addr})
	a, err := admin.NewAdmin(admin.WithResolver(resolver))
	check(t, err)
	defer func() { check(t, a.Close()) }()
	isListed := func() bool {
		list, err := a.FetchAllTopicList(t.Context())
		check(t, err)
		return slices.Contains(list.TopicList, "sales")
	}

	check(t, a.CreateTopic(t.Context(), admin.WithTopicCreate("sales"), admin.WithBrokerAddrCreate(addr)))
	queues, err := a.FetchPublishMessageQueues(t.Context(), "sales")
	if len(queues) != 8 || !isListed() {
		t.Fatalf("the topic is not listed, or its queues are %v: %v", queues, err)
	}
	sendAndReceive(t, resolver, "sales", "billing")
	groups, err := a.GetAllSubscriptionGroup(t.Context(), addr, patience)
	check(t, err)
	if g := groups.SubscriptionGroupTable["billing"]; !g.ConsumeEnable || g.RetryMaxTimes != 16 {
		t.Fatalf("the groups are %+v", groups)
	}
	check(t, a.DeleteTopic(t.Context(), admin.WithTopicDelete("sales")))
	if isListed() {
		t.Fatal("the topic is listed after its deletion")
	}
}

func sendAndReceive(t *testing.T, resolver primitive.NsResolver, topic, group string) {
	p, err := producer.NewDefaultProducer(producer.WithNsResolver(resolver))
	check(t, err)
	check(t, p.Start())
	defer func() { check(t, p.Shutdown()) }()
	_, err = p.SendSync(t.Context(), primitive.NewMessage(topic, []byte("order 17")))
	check(t, err)

	c, err := consumer.NewPushConsumer(consumer.WithNsResolver(resolver), consumer.WithGroupName(group))
	check(t, err)
	bodies := make(chan string, 16)
	receive := func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
		bodies <- string(messages[0].Body)
		return consumer.ConsumeSuccess, nil
	}
	check(t, c.Subscribe(topic, consumer.MessageSelector{}, receive))
	check(t, c.Start())
	defer func() { check(t, c.Shutdown()) }()
	select {
	case body := <-bodies:
		if body != "order 17" {
			t.Fatalf("received %q", body)
		}
	case <-time.After(patience):
		t.Fatal("received nothing")
	}
}
