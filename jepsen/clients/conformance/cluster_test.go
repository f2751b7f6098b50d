//go:build integration && kafka

package conformance

import (
	"net/netip"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func apiVersionsCases(r *run) {
	hello := func(name, software string, cluster *string, node int32) {
		r.ask(name, &kmsg.ApiVersionsRequest{
			ClientSoftwareName: software, ClientSoftwareVersion: "1.0", ClusterID: cluster, NodeID: node,
		})
	}
	hello("valid", "test", nil, -1)
	hello("invalid software name", "a b", nil, -1)
	hello("no software name", "", nil, -1)
	hello("this broker", "test", new(clusterAlias), 1)
	hello("other broker", "test", new(clusterAlias), 7)
	hello("other cluster", "test", new("other"), 1)
	hello("cluster without node", "test", new(clusterAlias), -1)
	hello("node without cluster", "test", nil, 1)
}

func describeClusterCases(r *run) {
	r.ask("plain", &kmsg.DescribeClusterRequest{EndpointType: 1})
	r.ask("everything", &kmsg.DescribeClusterRequest{
		EndpointType: 1, IncludeClusterAuthorizedOperations: true, IncludeFencedBrokers: true,
	})
	r.ask("controllers", &kmsg.DescribeClusterRequest{EndpointType: 2})
	r.ask("unknown endpoint type", &kmsg.DescribeClusterRequest{EndpointType: 9})
}

func electLeadersCases(r *run) {
	t := r.topic("t", 1)
	for kind := range int8(2) {
		r.ask("some", &kmsg.ElectLeadersRequest{ElectionType: kind, TimeoutMillis: 60000,
			Topics: []kmsg.ElectLeadersRequestTopic{
				{Topic: t, Partitions: []int32{0, 5}}, {Topic: "missing", Partitions: []int32{0}},
			}})
		r.ask("all", &kmsg.ElectLeadersRequest{ElectionType: kind, TimeoutMillis: 60000})
	}
}

func reassignCases(r *run) {
	t := r.topic("t", 1)
	reassign := func(name, topic string, partition int32, replicas []int32) {
		for _, allow := range []bool{true, false} {
			r.ask(name, &kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: 60000, AllowReplicationFactorChange: allow,
				Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: topic,
					Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: partition, Replicas: replicas}},
				}}})
		}
	}
	reassign("no change", t, 0, []int32{1})
	reassign("cancel", t, 0, nil)
	reassign("empty list", t, 0, []int32{})
	reassign("unknown broker", t, 0, []int32{7})
	reassign("unknown follower", t, 0, []int32{1, 7})
	reassign("repeated broker", t, 0, []int32{1, 1})
	reassign("unknown partition", t, 5, []int32{1})
	reassign("unknown topic", "missing", 0, []int32{1, 7})
}

func listReassignmentsCases(r *run) {
	r.ask("all", &kmsg.ListPartitionReassignmentsRequest{TimeoutMillis: 60000})
	r.ask("some", &kmsg.ListPartitionReassignmentsRequest{TimeoutMillis: 60000,
		Topics: []kmsg.ListPartitionReassignmentsRequestTopic{
			{Topic: barrierTopic, Partitions: []int32{0, 5}}, {Topic: "missing", Partitions: []int32{0}},
		}})
}

func describeLogDirs(topic string, partitions ...int32) *kmsg.DescribeLogDirsRequest {
	return &kmsg.DescribeLogDirsRequest{Topics: []kmsg.DescribeLogDirsRequestTopic{{Topic: topic, Partitions: partitions}}}
}

func describeLogDirsCases(r *run) {
	t := r.topic("t", 3)
	r.ask("setup", produce(t, 0, newBatch(1000, "a", "b").encode()))
	r.ask("some", describeLogDirs(t, 0, 1, 1, 5))
	r.ask("unknown topic", describeLogDirs("missing", 0))
	r.ask("none", &kmsg.DescribeLogDirsRequest{Topics: []kmsg.DescribeLogDirsRequestTopic{}})
}

func alterLogDirsCases(r *run) {
	t := r.topic("t", 1)
	move := func(name, dir, topic string, partition int32) {
		r.ask(name, &kmsg.AlterReplicaLogDirsRequest{Dirs: []kmsg.AlterReplicaLogDirsRequestDir{
			{Dir: dir, Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: topic, Partitions: []int32{partition}}}},
		}})
	}
	move("same directory", logDirAlias, t, 0)
	move("unknown directory", "/missing", t, 0)
	move("unknown partition", logDirAlias, t, 5)
	move("unknown topic", logDirAlias, "missing", 0)
}

func describeQuorumCases(r *run) {
	describe := func(name, topic string, partition int32) {
		r.ask(name, &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{
			{Topic: topic, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{Partition: partition}}},
		}})
	}
	describe("valid", "__cluster_metadata", 0)
	describe("unknown partition", "__cluster_metadata", 1)
	describe("unknown topic", "missing", 0)
	r.ask("no topics", &kmsg.DescribeQuorumRequest{})
}

func updateFeaturesCases(r *run) {
	update := func(name, feature string, level int16) {
		r.ask(name, &kmsg.UpdateFeaturesRequest{TimeoutMillis: 60000,
			FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{
				{Feature: feature, MaxVersionLevel: level, UpgradeType: 1},
			}})
	}
	update("unknown feature", "missing.version", 1)
	update("disable an unknown feature", "missing.version", 0)
	update("negative level", "group.version", -1)
	update("unsupported level", "group.version", 99)
	r.ask("nothing", &kmsg.UpdateFeaturesRequest{TimeoutMillis: 60000})
}

func tokenCases(r *run) { r.ask("plaintext", r.key.Request()) }

func unregisterBrokerCases(r *run) {
	r.ask("unknown broker", &kmsg.UnregisterBrokerRequest{BrokerID: 7})
}

func unregisterControllerCases(r *run) {
	r.ask("unknown controller", &kmsg.UnregisterControllerRequest{ControllerID: 7})
}

func addVoterCases(r *run) {
	port := netip.MustParseAddrPort(r.weir.addr).Port()
	r.ask("static quorum", &kmsg.AddRaftVoterRequest{
		TimeoutMillis: 60000, VoterID: 7, VoterDirectoryID: [16]byte{1}, AckWhenCommitted: true,
		Listeners: []kmsg.AddRaftVoterRequestListener{{Name: "CONTROLLER", Host: "127.0.0.1", Port: port}},
	})
}

func removeVoterCases(r *run) {
	r.ask("static quorum", &kmsg.RemoveRaftVoterRequest{VoterID: 7, VoterDirectoryID: [16]byte{1}})
}
