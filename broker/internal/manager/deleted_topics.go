package manager

import (
	"errors"
	"math"
	"slices"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
)

// visibleDeleted returns the deleted topics that the client may describe, and that the request names if it names any.
func (c *call) visibleDeleted(sc *host.Scope) ([]metadata.Topic, error) {
	if err := c.m.deps.Topics.CatchUp(sc); err != nil {
		return nil, manage.Errorf(manage.Unavailable, "waiting for controller quorum")
	}
	rights, namespace := c.client.Permissions(), c.client.Namespace
	return slices.DeleteFunc(c.m.deps.Admin.KeptTopics(), func(t metadata.Topic) bool {
		named := (c.Name == "" || t.Name == namespace.Add(c.Name)) && (c.ID == "" || metadata.KafkaID(t.ID) == c.ID)
		return !t.Deleted || !named || !namespace.Owns(t.Name) || !rights.May(acl.Describe, acl.Topic, t.Name)
	}), nil
}

func (c *call) describeDeleted(t *metadata.Topic) manage.DeletedTopic {
	retention := min(c.m.deps.Admin.DeletedTopicRetention().Milliseconds(), math.MaxInt64-t.DeletedMs)
	row := manage.DeletedTopic{
		Topic: c.client.Namespace.Strip(t.Name), ID: metadata.KafkaID(t.ID), Partitions: len(t.Streams),
		Deleted: t.DeletedMs, Purge: t.DeletedMs + retention,
	}
	c.m.deps.Member.Meta.Read(func(s *metadata.State) {
		for _, stream := range t.Streams {
			row.Bytes += metadata.StoredOf(s, stream).Bytes
		}
	})
	return row
}

func (c *call) deletedTopics(sc *host.Scope) (manage.Page[manage.DeletedTopic], error) {
	topics, err := c.visibleDeleted(sc)
	pager := manage.NewPager[manage.DeletedTopic](&c.Request)
	for i := range topics {
		row := c.describeDeleted(&topics[i])
		pager.Add(row, row.Topic)
	}
	return pager.Page(), err
}

// undeleteTopic needs the rights to delete the topic and to create it.
func (c *call) undeleteTopic(sc *host.Scope) (none manage.DeletedTopic, _ error) {
	name := c.client.Namespace.Add(c.Name)
	if err := c.client.Authorize("UndeleteTopic", acl.Delete, acl.Topic, name); err != nil {
		return none, err
	}
	if !c.client.Permissions().May(acl.Create, acl.Cluster, acl.ClusterName) {
		if err := c.client.Authorize("UndeleteTopic", acl.Create, acl.Topic, name); err != nil {
			return none, err
		}
	}
	topics, err := c.visibleDeleted(sc)
	switch {
	case err != nil:
		return none, err
	case len(topics) == 0:
		return none, errNoDeletedTopic
	case len(topics) > 1:
		return none, manage.Errorf(manage.Invalid, "%d deleted topics had this name; choose one with --id, which "+
			"weir topic list --deleted shows", len(topics))
	}
	row := c.describeDeleted(&topics[0])
	err = c.client.Admin().Undelete(sc, &topics[0])
	switch {
	case errors.Is(err, admin.ErrTopicExists):
		return none, manage.Errorf(manage.Invalid, "another topic has taken the name, perhaps one that a client has "+
			"created automatically; stop such clients, delete that topic, and then add --id %s", row.ID)
	case errors.Is(err, replica.ErrUnknownPartition):
		return none, errNoDeletedTopic
	}
	return row, err
}

var errNoDeletedTopic = manage.Errorf(manage.NotFound, "no such deleted topic is kept; weir topic list --deleted "+
	"shows those that are. Queues are never kept, nor is any topic below feature level 10")

// purgeTopic purges every deleted topic that the request names, and returns those.
func (c *call) purgeTopic(sc *host.Scope) (purged []manage.DeletedTopic, _ error) {
	if err := c.client.Authorize("PurgeTopic", acl.Delete, acl.Topic, c.client.Namespace.Add(c.Name)); err != nil {
		return nil, err
	}
	if err := c.m.deps.Admin.CheckDeletionEnabled(); err != nil {
		return nil, err
	}
	topics, err := c.visibleDeleted(sc)
	if err != nil {
		return nil, err
	}
	for i := range topics {
		purged = append(purged, c.describeDeleted(&topics[i]))
		if err := c.client.Admin().Purge(sc, &topics[i]); err != nil {
			return nil, err
		}
	}
	return purged, nil
}
