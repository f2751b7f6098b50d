package kafkaops

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/broker/manage"
)

// rocketMQGroup is empty if the cluster cannot tell. Kafka's groups are described on older clusters too.
func rocketMQGroup(ctx context.Context, client *kgo.Client, name string) manage.RocketMQGroup {
	g, _ := Manage[manage.RocketMQGroup](ctx, client, manage.Request{Op: manage.DescribeGroup, Name: name})
	return g
}

// addRocketMQ completes a group that has no Kafka members. A reset leaves offsets behind that gRPC clients do not
// advance, so their progress replaces those.
func (g *Group) addRocketMQ(found manage.RocketMQGroup) {
	for _, p := range found.Progress {
		g.Offsets = slices.DeleteFunc(g.Offsets, func(l Lag) bool { return l.Topic == p.Topic && l.Partition == p.Partition })
		g.Offsets = append(g.Offsets, Lag{p.Topic, p.Partition, p.Start, p.End, p.Lag, ""})
		g.State, g.Protocol = "Unknown", "rocketmq-grpc" // its consumers do not register
	}
	slices.SortStableFunc(g.Offsets, func(a, b Lag) int { return strings.Compare(a.Topic, b.Topic) })
	for _, id := range found.Members {
		g.Members = append(g.Members, Member{ID: id, Client: id})
		g.State, g.Protocol = "Stable", "rocketmq-remoting"
	}
}

// IncludeRocketMQ makes Plan know the topics and the progress of a group of RocketMQ's gRPC clients.
func (r *Reset) IncludeRocketMQ(ctx context.Context, client *kgo.Client) {
	r.progress = rocketMQGroup(ctx, client, r.Group).Progress
}
