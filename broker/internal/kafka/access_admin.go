package kafka

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/tenant"
)

var (
	createTopicsAccess = needs(unlessCluster(acl.Create, onTopics(acl.Create)), hideCreatedConfigs)
	deleteTopicsAccess = needs(ifDeletionEnabled, unlessCluster(acl.Delete, onDeletedTopics))
	leaderEpochAccess  = needs(unlessCluster(acl.ClusterAction, onTopics(acl.Describe)))

	describeCluster        = needs(onCluster(acl.Describe))
	alterCluster           = needs(onCluster(acl.Alter))
	describeClusterConfigs = needs(onCluster(acl.DescribeConfigs))
	describeConfigsAccess  = needs(onConfigResources(acl.DescribeConfigs))
	alterConfigsAccess     = needs(onConfigResources(acl.AlterConfigs))
)

// hideCreatedConfigs removes the settings from the results of CreateTopics, unless the sender may describe them.
func hideCreatedConfigs(g *gate) {
	amend(g, func(resp *kmsg.CreateTopicsResponse) {
		for i := range resp.Topics {
			if t := &resp.Topics[i]; t.ErrorCode == 0 && !g.may(acl.DescribeConfigs, acl.Topic, t.Topic) {
				t.ConfigErrorCode, t.Configs, t.NumPartitions, t.ReplicationFactor = int16(codeTopicAuthFailed), nil, -1, -1
			}
		}
	})
}

// ifDeletionEnabled refuses the request before it is authorized, as Kafka does.
func ifDeletionEnabled(g *gate) {
	g.refusal = refuseDisabledDeletion(g.s, g.req.(*kmsg.DeleteTopicsRequest))
}

// onDeletedTopics withholds (removes from the request, with an error each) the topics that the sender may not delete.
// Only a sender who may describe a topic learns its name, or that it does not exist.
func onDeletedTopics(g *gate) {
	req := g.req.(*kmsg.DeleteTopicsRequest)
	for _, name := range req.TopicNames {
		req.Topics = append(req.Topics, kmsg.DeleteTopicsRequestTopic{Topic: &name})
	}
	req.TopicNames = nil
	g.withhold(fieldOf(req, "Topics"), "Topics", func(element reflect.Value) Code {
		t := element.Addr().Interface().(*kmsg.DeleteTopicsRequestTopic)
		if (t.Topic == nil) == (t.TopicID == [16]byte{}) { // exactly one of name and id is required
			return codeInvalidRequest
		}
		name, code := g.topicName(element)
		if code != codeNone {
			return code
		}
		if t.Topic != nil {
			code = g.check(acl.Describe, acl.Topic, name)
		}
		if code != codeNone || g.check(acl.Delete, acl.Topic, name) == codeNone {
			return code
		}
		if g.may(acl.Describe, acl.Topic, name) {
			t.Topic = &name
			if _, exists := g.s.Topics.PendingID(name); !exists {
				return codeUnknownTopicOrPartition
			}
		}
		return codeTopicAuthFailed
	})
}

// onConfigResources withholds the resources on which the sender may not perform op. Those that are not topics or groups
// belong to the cluster.
func onConfigResources(op acl.Operation) rule {
	return func(g *gate) {
		g.withhold(fieldOf(g.req, "Resources"), "Resources", func(r reflect.Value) Code {
			switch name := textOf(r.FieldByName("ResourceName")); r.FieldByName("ResourceType").Int() {
			case resourceTopic:
				return g.check(op, acl.Topic, name)
			case resourceGroup:
				return g.check(op, acl.Group, name)
			case tenant.ResourceType:
				if op == acl.AlterConfigs { // giving a user to a tenant grants access, as creating an ACL does
					return g.check(acl.Alter, acl.Cluster, acl.ClusterName)
				}
			}
			return g.check(op, acl.Cluster, acl.ClusterName)
		})
	}
}

// limitClusterOperations reduces the authorized operations in a DescribeCluster response to those of the sender.
func limitClusterOperations(g *gate) {
	if g.req.(*kmsg.DescribeClusterRequest).IncludeClusterAuthorizedOperations {
		amend(g, func(resp *kmsg.DescribeClusterResponse) {
			if resp.ErrorCode == 0 {
				resp.ClusterAuthorizedOperations = g.clusterOperations()
			}
		})
	}
}
