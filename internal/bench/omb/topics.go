package omb

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

const (
	adminTimeout       = time.Minute      // bounds the creation and the deletion of topics
	interruptedTimeout = 10 * time.Second // bounds the deletion after an interruption
)

// resources are the topics and groups that a run has created, or may have.
type resources struct {
	admin          *kadm.Client
	purge          func(ctx context.Context, topic string)
	prefix         string
	topics, groups []string
}

func newResources(admin *kadm.Client, purge func(ctx context.Context, topic string)) *resources {
	admin.SetTimeoutMillis(int32(adminTimeout.Milliseconds()))
	return &resources{admin: admin, purge: purge, prefix: "weir-bench-" + strings.ToLower(rand.Text()[:12])}
}

// createTopics does not abandon a request when ctx ends: the deletion could overtake it.
func (r *resources) createTopics(ctx context.Context, w Workload, d Driver) error {
	for i := 0; i < w.Topics && ctx.Err() == nil; i++ {
		name := fmt.Sprintf("%s-%d", r.prefix, i)
		request, cancel := context.WithTimeout(context.WithoutCancel(ctx), adminTimeout)
		resp, err := r.admin.CreateTopic(request, int32(w.Partitions), d.replicationFactor, d.topicConfig, name)
		cancel()
		if !errors.Is(err, kerr.TopicAlreadyExists) && !errors.Is(err, kerr.TopicAuthorizationFailed) {
			r.topics = append(r.topics, name)
		}
		if err != nil {
			return fmt.Errorf("create topic %s: %w", name, withMessage(err, resp.ErrMessage))
		}
	}
	return ctx.Err()
}

func withMessage(err error, message string) error {
	if message == "" {
		return err
	}
	return fmt.Errorf("%w (%s)", err, message)
}

// remove deletes the topics and groups, also if ctx has ended.
func (r *resources) remove(ctx context.Context) error {
	timeout := adminTimeout
	if ctx.Err() != nil {
		timeout = interruptedTimeout
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	if len(r.topics) == 0 {
		return nil
	}
	deleted, err := r.admin.DeleteTopics(ctx, r.topics...)
	for _, topic := range deleted.Sorted() {
		if err == nil && !errors.Is(topic.Err, kerr.UnknownTopicOrPartition) {
			err = topic.Err
		}
	}
	if err != nil {
		return fmt.Errorf("delete the benchmark's topics: %w; delete %s-* by hand", err, r.prefix)
	}
	for _, topic := range r.topics {
		r.purge(ctx, topic)
	}
	if len(r.groups) > 0 {
		_, _ = r.admin.DeleteGroups(ctx, r.groups...) // a group that stays is empty, and expires
	}
	return nil
}
