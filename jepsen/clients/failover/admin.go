package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// admin places topics and groups on the brokers, and asks the cluster about them.
type admin struct {
	*kadm.Client
	raw     *kgo.Client
	cluster *cluster
	topics  []string
}

func newAdmin(c *cluster, topics []string, options ...kgo.Opt) (*admin, error) {
	options = append(options, kgo.SeedBrokers(c.survivorAddrs()...), kgo.MetadataMinAge(pollInterval))
	raw, err := kgo.NewClient(options...)
	if err != nil {
		return nil, err
	}
	return &admin{kadm.NewClient(raw), raw, c, topics}, nil
}

// createCoordinators makes the cluster create its internal topics. It must precede createTopics, after which weir would
// place none of their partitions on the lost broker, because that has the most.
func (a *admin) createCoordinators(ctx context.Context, transactional bool) error {
	brokers, err := a.ListBrokers(ctx)
	if err != nil || len(brokers) <= len(a.cluster.survivors) {
		return errors.Join(err, fmt.Errorf("only %d brokers are listed", len(brokers)))
	}
	if err := a.FindGroupCoordinators(ctx, "first").Error(); err != nil || !transactional {
		return err
	}
	return a.FindTxnCoordinators(ctx, "first").Error()
}

func (a *admin) createTopics(ctx context.Context) error {
	request := kmsg.NewPtrCreateTopicsRequest()
	for _, name := range a.topics {
		topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
		for partition := range partitions {
			topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{
				Partition: int32(partition), Replicas: a.cluster.assignment(partition),
			})
		}
		if a.cluster.gathered { // an assignment would pin the partitions
			topic = kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: -1}
		}
		request.Topics = append(request.Topics, topic)
	}
	response, err := request.RequestWith(ctx, a.raw)
	if err != nil {
		return err
	}
	for _, topic := range response.Topics {
		if topic.ErrorCode != kerr.TopicAlreadyExists.Code {
			err = errors.Join(err, kerr.ErrorForCode(topic.ErrorCode))
		}
	}
	return err
}

// checkRoutes requires that a client in the zone is given an entry for each broker of the other zones.
func (a *admin) checkRoutes(ctx context.Context, zone string) error {
	// Under its own name, franz-go would get direct addresses in a zone with one broker.
	routed, err := newAdmin(a.cluster, nil, kgo.ClientID("admin,zone="+zone), kgo.SoftwareNameAndVersion("admin", "1"))
	if err != nil {
		return err
	}
	defer routed.Close()
	listed, err := routed.ListBrokers(ctx)
	for _, b := range append([]broker{a.cluster.lost}, a.cluster.survivors...) {
		hasEntry := slices.ContainsFunc(listed, func(l kadm.BrokerDetail) bool {
			return l.NodeID == b.id && fmt.Sprint(l.Host, ":", l.Port) != b.addr
		})
		if b.zone != zone && !hasEntry {
			return errors.Join(err, fmt.Errorf("zone %s has no entry for broker %d", zone, b.id))
		}
	}
	return nil
}

type findCoordinators func(context.Context, ...string) kadm.FindCoordinatorResponses

// nameAt returns a group or transactional id whose coordinator is at the given place.
func (a *admin) nameAt(where place, prefix string, find findCoordinators) (name string, err error) {
	wantsLost := where == onLost || a.cluster.gathered
	var candidates []string
	for i := range 100 {
		candidates = append(candidates, fmt.Sprintf("%s-%s-%d", prefix, where, i))
	}
	err = eventually("a coordinator for "+prefix, func(ctx context.Context) error {
		found := find(ctx, candidates...)
		for _, coordinator := range found.Sorted() {
			if coordinator.Err == nil && (coordinator.NodeID == a.cluster.lost.id) == wantsLost {
				name = coordinator.Name
				return nil
			}
		}
		return errors.Join(found.Error(), fmt.Errorf("no %s broker is a coordinator", where))
	})
	return name, err
}

// createGroup commits offset 0, so that a member reads the whole topic whatever its auto.offset.reset is.
func (a *admin) createGroup(where place, topic string) (string, error) {
	group, err := a.nameAt(where, topic, a.FindGroupCoordinators)
	if err != nil {
		return "", err
	}
	var offsets kadm.Offsets
	for partition := range int32(partitions) {
		offsets.AddOffset(topic, partition, 0, -1)
	}
	commit := func(ctx context.Context) error { return a.CommitAllOffsets(ctx, group, offsets) }
	return group, eventually("the group "+group, commit)
}

// checkCommitted requires that a group has committed the record at an offset of partition 0.
func (a *admin) checkCommitted(group, topic string, offset int64) error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	offsets, err := a.FetchOffsets(ctx, group)
	if err != nil {
		return fmt.Errorf("fetch the offsets of %s: %w", group, err)
	}
	if offsets[topic][0].At <= offset {
		return fmt.Errorf("%s has not committed offset %d", group, offset)
	}
	return nil
}

// misplaced reports whether a partition of that place has left its first leader.
func (a *admin) misplaced(where place) (moved bool, err error) {
	var topics kadm.TopicDetails
	err = eventually("the leaders", func(ctx context.Context) (err error) {
		topics, err = a.ListTopics(ctx, a.topics...)
		return err
	})
	topics.EachPartition(func(p kadm.PartitionDetail) {
		// weir returns a partition to its assigned broker, so only the epoch may tell. Kafka raises it for more reasons.
		returned := a.cluster.nodes != nil && p.LeaderEpoch > 0
		first := a.cluster.assignment(int(p.Partition))[0]
		if (first == a.cluster.lost.id) == (where == onLost) && (returned || p.Leader != first) {
			moved = true
		}
	})
	return moved, err
}

// moveAway reassigns every partition of the lost broker, including those of the coordinators.
func (a *admin) moveAway(ctx context.Context) error {
	topics, err := a.ListTopicsWithInternal(ctx)
	if err != nil {
		return err
	}
	var request kadm.AlterPartitionAssignmentsReq
	topics.EachPartition(func(p kadm.PartitionDetail) {
		if p.Leader == a.cluster.lost.id {
			target := a.cluster.survivors[int(p.Partition)%len(a.cluster.survivors)]
			request.Assign(p.Topic, p.Partition, []int32{target.id})
		}
	})
	responses, err := a.AlterPartitionAssignments(ctx, request)
	return errors.Join(err, responses.Error())
}
