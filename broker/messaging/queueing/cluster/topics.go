package cluster

import (
	"cmp"
	"errors"
	"strconv"
	"time"
	"uuid"

	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/observe/failing"
)

// AdminTimeout bounds a change of metadata.
const AdminTimeout = 20 * time.Second

// Namespace returns the tenant that a stored name belongs to, or "". A name may look like a tenant's while no such
// tenant exists.
func (c *Client) Namespace(stored string) tenant.Namespace {
	names := tenant.Of(stored)
	exists := false
	if names != "" {
		c.Member.Meta.Read(func(state *metadata.State) {
			exists = state.Entities().Get(tenant.EntityKind, names.Name()) != nil
		})
	}
	if !exists {
		return ""
	}
	return names
}

// Find returns the topic of a queue. Another broker may have created it a moment ago, so it reports ErrNotFound only
// after catching up with the controllers.
func (c *Client) Find(sc *host.Scope, name string) (*replica.Topic, error) {
	topic := queuedef.TopicName(name)
	t := c.Topics.Live(topic)
	if t == nil {
		if err := c.CatchUp(sc); err != nil {
			return nil, err
		}
		c.AwaitCreation(sc, topic)
		t = c.Topics.Live(topic)
	}
	switch {
	case t == nil:
		if _, pending := c.Topics.PendingID(topic); pending {
			return nil, replica.Explain(forward.ErrUnavailable, "the queue is still being created")
		}
		return nil, queuedef.NotFound("queue", name)
	case t.Internal:
		return nil, queuedef.Invalid("%s is an internal topic, not a queue", t.Name)
	}
	c.recordName(t, name)
	return t, nil
}

// AwaitCreation waits for a topic that another client is creating at this moment, which CatchUp does not cover.
func (c *Client) AwaitCreation(sc *host.Scope, topic string) {
	if _, pending := c.Topics.PendingID(topic); pending {
		sc, cancel := sc.Child(c.Now().Add(session.CatchUpMax))
		defer cancel()
		c.Topics.Refresh(sc)
	}
}

// CatchUp waits until this broker's metadata has every change that the controllers confirmed before the call.
func (c *Client) CatchUp(sc *host.Scope) error {
	if c.Topics.CatchUp(sc) != nil {
		return replica.Explain(forward.ErrUnavailable, "waiting for controller quorum")
	}
	return nil
}

// Exists reports whether a topic is in this broker's metadata, and not being deleted.
func (c *Client) Exists(id uuid.UUID) (exists bool) {
	if t := c.Topics.ByID(id); t != nil {
		return !t.Deleting
	}
	c.Member.Meta.Read(func(state *metadata.State) { _, exists = state.Topic(id) })
	return exists
}

// Rewrite changes what a queue stores besides its Settings. change may be called repeatedly.
func (c *Client) Rewrite(sc *host.Scope, t *replica.Topic, change func(*topicconfig.Queue) error) error {
	sc, cancel := sc.Child(c.Now().Add(AdminTimeout))
	defer cancel()
	err := c.Admin.RewriteConfig(sc, t.ID, func(stored topicconfig.Overrides) (topicconfig.Overrides, error) {
		q := *cmp.Or(stored.Queue(), queuedef.PlainQueue)
		err := change(&q)
		return stored.WithQueue(&q, stored.QueueTags()), err
	})
	return Translate(err)
}

// recordName stores the name that clients use for a topic, if the topic's own name is a shortened form with a hash.
// ACLs need it (see queueing.Service.NamesOf). A queue gets that name at its creation, but RocketMQ's topics do not:
// the leader that creates one for dead letters does not know it. The caller does not wait, so that it works without the
// controllers. After a failure, the next use of the name tries again.
func (c *Client) recordName(t *replica.Topic, name string) {
	if t == nil || t.Name == name || queuedef.DeclaredOf(t).Name != "" || queuedef.CheckName("topic", name) != nil {
		return
	}
	if !c.naming.CompareAndSwap(false, true) {
		return
	}
	c.Go("broker.queue.name", func(sc *host.Scope) {
		defer c.naming.Store(false)
		err := c.Rewrite(sc, t, func(q *topicconfig.Queue) error {
			q.Name = name
			return nil
		})
		if err != nil && !errors.Is(err, queuedef.ErrNotFound) {
			c.NoteStall(name, "cannot store its name, by which ACLs apply to its Kafka clients: "+err.Error())
			_ = c.Host.Sleep(sc, AdminTimeout) // spaces the attempts
		}
	})
}

// CreateTopic creates an ordinary Kafka topic and returns it. If the topic exists already, it returns that one.
func (c *Client) CreateTopic(sc *host.Scope, name string, partitions int32, maxBytes int) (*replica.Topic, error) {
	if _, reserved := c.Topics.Reserved(admin.NameKey(name)); reserved {
		return nil, queuedef.Invalid("the name %s is reserved for an internal topic", name)
	}
	t, err := c.Admin.CreateTopic(sc, &admin.TopicSpec{
		Name: name, Partitions: partitions, AwaitDeletion: true,
		Configs: []metadata.Config{{Key: "max.message.bytes", Value: strconv.Itoa(maxBytes)}},
	})
	if errors.Is(err, admin.ErrTopicExists) {
		return c.Find(sc, name)
	}
	return t, Translate(err)
}

// EpochHasEnded reports whether this broker's metadata lacks the broker epoch of a session among the live ones. It is
// also true for an epoch that is too new for that metadata, so the caller must rule that out.
func (c *Client) EpochHasEnded(id queue.Holder) (ended bool) {
	c.Member.Meta.Read(func(state *metadata.State) {
		b, known := state.Broker(id.Broker)
		ended = !known || !b.Live || b.Epoch != id.Epoch
	})
	return ended
}

// HasLostBroker reports whether the broker epoch of a queue's owner has ended. That epoch cannot be too new here,
// because metadata that has the queue has also seen the epoch. It returns false for the zero Owner.
func (c *Client) HasLostBroker(owner queuedef.Owner) bool {
	if owner == (queuedef.Owner{}) {
		return false
	}
	return c.EpochHasEnded(queue.Holder(owner))
}

// BodyLimit returns the size of the largest body that may be routed to a topic.
func (c *Client) BodyLimit(t *replica.Topic) int {
	q := queuedef.DeclaredOf(t)
	if !q.Declared() {
		return t.Config().MaxBatchBytes
	}
	// An AMQP queue from before feature level 7 has stored the smaller limit, which its client did not choose.
	if queuedef.PolicyOf(q).LargeBodies && q.MaxBytes == queuedef.BodyMax {
		return queuedef.AMQPBodyMax
	}
	return q.MaxBytes
}

func delayTopicSpec() replica.InternalTopic {
	return replica.InternalTopic{
		Name: queuedef.DelayTopic, Partitions: queuedef.DelayLevels,
		Configs: topicconfig.QueueTopic(), PerTenant: true,
		Queue: topicconfig.Overrides{}.WithQueue(topicconfig.DelayQueue(), nil),
	}
}

// DelayTopicOf returns the topic for the new delayed messages of a namespace, which may be none.
func (c *Client) DelayTopicOf(names tenant.Namespace) string {
	if names == "" {
		return queuedef.DelayTopic
	}
	return replica.NameForTenant(queuedef.DelayTopic, names)
}

// CreateDelayTopic starts to create the delay topic of a namespace, unless a creation is under way. It does not wait.
func (c *Client) CreateDelayTopic(names tenant.Namespace) {
	if !c.creatingDelayTopic.CompareAndSwap(false, true) {
		return
	}
	c.Go("broker.queue.delays", func(sc *host.Scope) {
		defer c.creatingDelayTopic.Store(false)
		sc, cancel := sc.Child(c.Now().Add(AdminTimeout))
		defer cancel()
		err := c.Admin.EnsureInternalTopic(sc, c.DelayTopicOf(names))
		failing.QueueUpkeep.For(c.DelayTopicOf(names)).Report(c.Host.Log(), err)
		if err != nil && !c.Supervisor.Draining() {
			c.Host.Log().Warn("failed to create the topic of delayed messages; their queues wait for it", "error", err)
			_ = c.Host.Sleep(sc, AdminTimeout) // spaces the attempts
		}
	})
}
