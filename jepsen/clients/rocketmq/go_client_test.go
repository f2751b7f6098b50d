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
	stopClients := sendAndReceive(t, resolver, "sales", "billing")
	group := awaitGroup(t, a, addr, "billing")
	stopClients()
	if !group.ConsumeEnable || group.RetryMaxTimes != 16 {
		t.Fatalf("the group is %+v", group)
	}
	check(t, a.DeleteTopic(t.Context(), admin.WithTopicDelete("sales")))
	if isListed() {
		t.Fatal("the topic is listed after its deletion")
	}
}

// awaitGroup waits until the broker lists a group, which it does once a consumer has used the group's retry topic. The
// consumer takes its topics in random order, so its first message can arrive before that.
func awaitGroup(t *testing.T, a admin.Admin, addr, name string) admin.SubscriptionGroupConfig {
	deadline := time.Now().Add(patience)
	for {
		groups, err := a.GetAllSubscriptionGroup(t.Context(), addr, patience)
		check(t, err)
		if group, isListed := groups.SubscriptionGroupTable[name]; isListed {
			return group
		}
		if time.Now().After(deadline) {
			t.Fatalf("the groups are %+v", groups)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// sendAndReceive leaves its producer and its consumer running until stop is called or the test ends.
func sendAndReceive(t *testing.T, resolver primitive.NsResolver, topic, group string) (stop func()) {
	p, err := producer.NewDefaultProducer(producer.WithNsResolver(resolver))
	check(t, err)
	check(t, p.Start())
	t.Cleanup(func() { check(t, p.Shutdown()) })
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
	t.Cleanup(func() { check(t, c.Shutdown()) })
	select {
	case body := <-bodies:
		if body != "order 17" {
			t.Fatalf("received %q", body)
		}
	case <-time.After(patience):
		t.Fatal("received nothing")
	}
	return func() {
		check(t, c.Shutdown())
		check(t, p.Shutdown())
	}
}
