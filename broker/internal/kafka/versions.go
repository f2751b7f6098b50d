package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/internal/host"
)

// finish answers a decoded request. It runs in the connection's responder task, after the answers of
// all requests before it, and may block. A nil reply closes the connection.
type finish func(s *Server, sc *host.Scope, c *call) (reply, error)

// begin starts a request in the connection's reader task, before the next request is read. It must keep no reference to
// the request's bytes after it returns.
type begin func(s *Server, sc *host.Scope, c *call) error

// api is one supported request kind: the version range this broker serves (at most Apache Kafka 4.4's)
// and its handler.
type api struct {
	key       int16
	min, max  int16 // served; inclusive
	advertise int16 // lowest version in the ApiVersions answer: min, but 0 for Produce (KAFKA-18659)
	begin     begin // nil for all but Produce
	finish    finish
	access    apiAccess
	tenant    *tenantRule // nil: tenants are refused
	layouts   [][]field   // the wire layout of the request, for each version from min on
}

// apis lists every key this broker serves, by key. It is read only. namespaced adds the handling of tenants, guarded
// the authorization, and laidOut the layouts.
var apis = laidOut(guarded(namespaced([]api{
	{key: 0, min: 3, max: 13, advertise: 0, begin: beginProduce, finish: finishProduce, access: byHandler},
	{key: 1, min: 4, max: 18, advertise: 4, finish: handleFetch, access: byHandler},
	{key: 2, min: 1, max: 11, advertise: 1, finish: handleListOffsets, access: needs(onTopics(acl.Describe))},
	{key: 3, min: 0, max: 13, advertise: 0, finish: handleMetadata, access: byHandler},
	{key: 8, min: 2, max: 10, advertise: 2, finish: handleOffsetCommit, access: commitAccess},
	{key: 9, min: 1, max: 10, advertise: 1, finish: handleOffsetFetch, access: needs(onGroupOffsets)},
	{key: 10, min: 0, max: 6, advertise: 0, finish: handleFindCoordinator, access: needs(onCoordinatorKeys)},
	{key: 11, min: 0, max: 9, advertise: 0, finish: handleJoinGroup, access: readGroup},
	{key: 12, min: 0, max: 4, advertise: 0, finish: handleHeartbeat, access: readGroup},
	{key: 13, min: 0, max: 5, advertise: 0, finish: handleLeaveGroup, access: readGroup},
	{key: 14, min: 0, max: 5, advertise: 0, finish: handleSyncGroup, access: readGroup},
	{key: 15, min: 0, max: 6, advertise: 0, finish: handleDescribeGroups, access: describeGroups},
	{key: 16, min: 0, max: 5, advertise: 0, finish: handleListGroups, access: listGroupsAccess},
	{key: 17, min: 0, max: 1, advertise: 0, finish: handleSASLHandshake, access: public},
	{key: 18, min: 0, max: 5, advertise: 0, finish: handleAPIVersions, access: public},
	{key: 19, min: 2, max: 7, advertise: 2, finish: handleCreateTopics, access: createTopicsAccess},
	{key: 20, min: 1, max: 6, advertise: 1, finish: handleDeleteTopics, access: deleteTopicsAccess},
	{key: 21, min: 0, max: 2, advertise: 0, finish: handleDeleteRecords, access: needs(onTopics(acl.Delete))},
	{key: 22, min: 0, max: 5, advertise: 0, finish: handleInitProducerID, access: needs(onProducer)},
	{key: 23, min: 2, max: 4, advertise: 2, finish: handleOffsetForLeaderEpoch, access: leaderEpochAccess},
	{key: 24, min: 0, max: 5, advertise: 0, finish: handleAddPartitionsToTxn, access: needs(onAddedPartitions)},
	{key: 25, min: 0, max: 4, advertise: 0, finish: handleAddOffsetsToTxn, access: addOffsetsAccess},
	{key: 26, min: 0, max: 5, advertise: 0, finish: handleEndTxn, access: needs(onTransactionalID)},
	{key: 27, min: 1, max: 2, advertise: 1, finish: handleWriteTxnMarkers, access: markersAccess},
	{key: 28, min: 0, max: 6, advertise: 0, finish: handleTxnOffsetCommit, access: txnCommitAccess},
	{key: 29, min: 1, max: 3, advertise: 1, finish: handleDescribeACLs, access: describeCluster},
	{key: 30, min: 1, max: 3, advertise: 1, finish: handleCreateACLs, access: alterCluster},
	{key: 31, min: 1, max: 3, advertise: 1, finish: handleDeleteACLs, access: alterCluster},
	{key: 32, min: 1, max: 4, advertise: 1, finish: handleDescribeConfigs, access: describeConfigsAccess},
	{key: 33, min: 0, max: 2, advertise: 0, finish: handleAlterConfigs, access: alterConfigsAccess},
	{key: 34, min: 1, max: 2, advertise: 1, finish: handleAlterReplicaLogDirs, access: alterCluster},
	{key: 35, min: 1, max: 5, advertise: 1, finish: handleDescribeLogDirs, access: describeCluster},
	{key: 36, min: 0, max: 2, advertise: 0, finish: handleSASLAuthenticate, access: public},
	{key: 37, min: 0, max: 3, advertise: 0, finish: handleCreatePartitions, access: needs(onTopics(acl.Alter))},
	// weir issues no delegation tokens, but clients infer a broker's Kafka version from the keys that it lists.
	{key: 38, min: 1, max: 3, advertise: 1, finish: handleCreateDelegationToken, access: byHandler},
	{key: 39, min: 1, max: 2, advertise: 1, finish: handleDelegationTokens, access: public},
	{key: 40, min: 1, max: 2, advertise: 1, finish: handleDelegationTokens, access: public},
	{key: 41, min: 1, max: 3, advertise: 1, finish: handleDelegationTokens, access: public},
	{key: 42, min: 0, max: 3, advertise: 0, finish: handleDeleteGroups, access: needs(onGroups(acl.Delete))},
	{key: 43, min: 0, max: 2, advertise: 0, finish: handleElectLeaders, access: alterCluster},
	{key: 44, min: 0, max: 1, advertise: 0, finish: handleIncrementalAlterConfigs, access: alterConfigsAccess},
	{key: 45, min: 0, max: 1, advertise: 0, finish: handleAlterReassignments, access: alterCluster},
	{key: 46, min: 0, max: 0, advertise: 0, finish: handleListReassignments, access: describeCluster},
	{key: 47, min: 0, max: 0, advertise: 0, finish: handleOffsetDelete, access: deleteOffsetAccess},
	{key: 48, min: 0, max: 1, advertise: 0, finish: handleDescribeClientQuotas, access: describeClusterConfigs},
	{key: 49, min: 0, max: 1, advertise: 0, finish: handleAlterClientQuotas, access: needs(onCluster(acl.AlterConfigs))},
	{key: 50, min: 0, max: 0, advertise: 0, finish: handleDescribeUserScramCredentials, access: describeCluster},
	{key: 51, min: 0, max: 0, advertise: 0, finish: handleAlterUserScramCredentials, access: alterCluster},
	{key: 55, min: 0, max: 2, advertise: 0, finish: handleDescribeQuorum, access: describeCluster},
	{key: 57, min: 0, max: 2, advertise: 0, finish: handleUpdateFeatures, access: alterCluster},
	{key: 60, min: 0, max: 2, advertise: 0, finish: handleDescribeCluster, access: needs(limitClusterOperations)},
	{key: 61, min: 0, max: 0, advertise: 0, finish: handleDescribeProducers, access: needs(onTopics(acl.Read))},
	{key: 64, min: 0, max: 0, advertise: 0, finish: handleUnregisterBroker, access: alterCluster},
	{key: 65, min: 0, max: 0, advertise: 0, finish: handleDescribeTransactions, access: needs(onTransactions)},
	{key: 66, min: 0, max: 2, advertise: 0, finish: handleListTransactions, access: needs(filterTransactionList)},
	{key: 68, min: 0, max: 1, advertise: 0, finish: handleConsumerGroupHeartbeat, access: heartbeatAccess},
	{key: 69, min: 0, max: 1, advertise: 0, finish: handleConsumerGroupDescribe, access: describeGroups},
	{key: 74, min: 0, max: 1, advertise: 0, finish: handleListConfigResources, access: describeClusterConfigs},
	{key: 75, min: 0, max: 0, advertise: 0, finish: handleDescribeTopicPartitions, access: byHandler},
	{key: 76, min: 1, max: 1, advertise: 1, finish: handleShareGroupHeartbeat, access: heartbeatAccess},
	{key: 77, min: 1, max: 1, advertise: 1, finish: handleShareGroupDescribe, access: describeGroups},
	{key: 78, min: 1, max: 2, advertise: 1, finish: handleShareFetch, access: readGroup},
	{key: 79, min: 1, max: 2, advertise: 1, finish: handleShareAcknowledge, access: readGroup},
	{key: 80, min: 0, max: 1, advertise: 0, finish: handleAddRaftVoter, access: alterCluster},
	{key: 81, min: 0, max: 0, advertise: 0, finish: handleRemoveRaftVoter, access: alterCluster},
	{key: 88, min: 0, max: 1, advertise: 0, finish: handleStreamsGroupHeartbeat, access: readGroup},
	{key: 89, min: 0, max: 1, advertise: 0, finish: handleStreamsGroupDescribe, access: describeGroups},
	{key: 90, min: 0, max: 1, advertise: 0, finish: handleDescribeShareGroupOffsets, access: needs(onGroupOffsets)},
	{key: 91, min: 0, max: 0, advertise: 0, finish: handleAlterShareGroupOffsets, access: commitAccess},
	{key: 92, min: 0, max: 0, advertise: 0, finish: handleDeleteShareGroupOffsets, access: deleteOffsetAccess},
	{key: 94, min: 0, max: 0, advertise: 0, finish: handleUnregisterController, access: alterCluster},
})))

// apiFor returns the served kind with that key, or nil.
func (s *Server) apiFor(key int16) *api {
	for i := range s.apis {
		if s.apis[i].key == key {
			return &s.apis[i]
		}
	}
	return nil
}

const keyAPIVersions = 18

// newRequest returns a request of the kind at that version, or nil if the broker does not serve it.
func (a *api) newRequest(version int16) kmsg.Request {
	if version < a.min || version > a.max {
		return nil
	}
	req := kmsg.RequestForKey(a.key)
	if req != nil {
		req.SetVersion(version)
	}
	return req
}
