package bus

import (
	"errors"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/internal/host"
)

// TopicBodyMax is the largest body that a topic of EnsureTopic takes.
const TopicBodyMax = queuedef.TopicBodyMax

// EnsureTopic returns nil if a topic or a queue exists, which needs Describe. As Kafka's Metadata does, it creates a
// plain topic if the cluster's auto.create.topics.enable allows that and the client has Create.
func (c Client) EnsureTopic(sc *host.Scope, name string) error {
	name = c.stored(name)
	topic := queuedef.Resource(name)
	if err := c.begin(sc, "DescribeTopic", acl.Describe, topic); err != nil {
		return err
	}
	_, missing := c.service.Cached(sc, name)
	if !errors.Is(missing, ErrNotFound) {
		return c.hide(missing)
	}
	switch err := c.beginCreation(sc, "CreateTopic", topic); {
	case errors.Is(err, ErrDenied):
		return c.hide(missing)
	case err != nil:
		return err
	}
	err := c.service.AutoCreate(sc, name)
	c.logChange("CreateTopic", name, "", err)
	return c.hide(err)
}

// GroupRules returns the settings of a consumer group, or the defaults if the client may not describe it.
func (c Client) GroupRules(group string) GroupRules {
	group = c.stored(group)
	if !c.authorized && !c.client.Permissions().May(acl.Describe, acl.Group, group) {
		group = ""
	}
	return c.service.GroupRules(group)
}
