//go:build integration && kafka

package conformance

import (
	"flag"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/harness/launch"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the seed of the first random request sequence")
	seeds     = flag.Uint64("seeds", 3, "the number of random request sequences")
	strict    = flag.Bool("strict", false, "report the pending differences too")
)

// scenarios has the scripted requests of each API. Each runs once for every version.
var scenarios = map[kmsg.Key]func(*run){
	kmsg.Produce: produceCases, kmsg.Fetch: fetchCases, kmsg.ListOffsets: listOffsetsCases,
	kmsg.DeleteRecords: deleteRecordsCases, kmsg.InitProducerID: initProducerIDCases,
	kmsg.OffsetForLeaderEpoch: leaderEpochCases,

	kmsg.Metadata: metadataCases, kmsg.CreateTopics: createTopicsCases, kmsg.DeleteTopics: deleteTopicsCases,
	kmsg.CreatePartitions: createPartitionsCases, kmsg.DescribeTopicPartitions: describeTopicPartitionsCases,
	kmsg.DescribeConfigs: describeConfigsCases, kmsg.AlterConfigs: alterConfigsCases,
	kmsg.IncrementalAlterConfigs: incrementalAlterConfigsCases, kmsg.ListConfigResources: listConfigResourcesCases,

	kmsg.ApiVersions: apiVersionsCases, kmsg.DescribeCluster: describeClusterCases, kmsg.ElectLeaders: electLeadersCases,
	kmsg.AlterPartitionAssignments: reassignCases, kmsg.ListPartitionReassignments: listReassignmentsCases,
	kmsg.DescribeLogDirs: describeLogDirsCases, kmsg.AlterReplicaLogDirs: alterLogDirsCases,
	kmsg.DescribeQuorum: describeQuorumCases, kmsg.UpdateFeatures: updateFeaturesCases,
	kmsg.UnregisterBroker: unregisterBrokerCases, kmsg.AddRaftVoter: addVoterCases,
	kmsg.RemoveRaftVoter: removeVoterCases, kmsg.UnregisterController: unregisterControllerCases,

	kmsg.FindCoordinator: findCoordinatorCases, kmsg.JoinGroup: joinGroupCases, kmsg.SyncGroup: syncGroupCases,
	kmsg.Heartbeat: heartbeatCases, kmsg.LeaveGroup: leaveGroupCases, kmsg.OffsetCommit: offsetCommitCases,
	kmsg.OffsetFetch: offsetFetchCases, kmsg.DescribeGroups: describeGroupsCases, kmsg.ListGroups: listGroupsCases,
	kmsg.DeleteGroups: deleteGroupsCases, kmsg.OffsetDelete: offsetDeleteCases,
	kmsg.ConsumerGroupHeartbeat: consumerHeartbeatCases, kmsg.ConsumerGroupDescribe: consumerDescribeCases,

	kmsg.AddPartitionsToTxn: addPartitionsCases, kmsg.AddOffsetsToTxn: addOffsetsCases, kmsg.EndTxn: endTxnCases,
	kmsg.TxnOffsetCommit: txnOffsetCommitCases, kmsg.WriteTxnMarkers: writeMarkersCases,
	kmsg.DescribeProducers: describeProducersCases, kmsg.DescribeTransactions: describeTransactionsCases,
	kmsg.ListTransactions: listTransactionsCases,

	kmsg.ShareGroupHeartbeat: shareHeartbeatCases, kmsg.ShareGroupDescribe: shareDescribeCases,
	kmsg.ShareFetch: shareFetchCases, kmsg.ShareAcknowledge: shareAcknowledgeCases,
	kmsg.DescribeShareGroupOffsets: describeShareOffsetsCases, kmsg.AlterShareGroupOffsets: alterShareOffsetsCases,
	kmsg.DeleteShareGroupOffsets: deleteShareOffsetsCases,

	kmsg.CreateDelegationToken: tokenCases, kmsg.RenewDelegationToken: tokenCases,
	kmsg.ExpireDelegationToken: tokenCases, kmsg.DescribeDelegationToken: tokenCases,

	kmsg.StreamsGroupHeartbeat: streamsHeartbeatCases, kmsg.StreamsGroupDescribe: streamsDescribeCases,

	kmsg.SASLHandshake: saslHandshakeCases, kmsg.SASLAuthenticate: saslAuthenticateCases,
	kmsg.DescribeUserSCRAMCredentials: describeCredentialsCases, kmsg.AlterUserSCRAMCredentials: alterCredentialsCases,
}

func TestDifferential(t *testing.T) {
	weirServer, weirAddr := startWeir(t)
	kafkaServer, kafkaAddr, logDir := startKafka(t, smallJVM)
	p := &pair{
		kafka: connect(t, kafkaServer, kafkaAddr, logDir), weir: connect(t, weirServer, weirAddr, "/weir"),
		kafkaProcess: kafkaServer.Process, matched: map[string]bool{},
	}
	if p.runScenarios(t, nil) {
		reportUnmatched(t, tolerated(), p.matched)
	}
}

// runScenarios runs those of all APIs but the omitted ones, and reports whether -run has selected them all.
func (p *pair) runScenarios(t *testing.T, omitted []kmsg.Key) bool {
	(&run{pair: p, t: t}).prepare()
	ran, all := 0, 0
	each := func(name string, key kmsg.Key, version int16, scenario func(*run)) {
		all++
		t.Run(name, func(t *testing.T) {
			ran++
			scenario(&run{pair: p, t: t, key: key, version: version, prefix: fmt.Sprintf("s%d-", all)})
		})
	}
	for key := range kmsg.Key(kmsg.MaxKey + 1) {
		if _, served := p.weir.versions[key.Int16()]; !served || slices.Contains(omitted, key) {
			continue
		}
		if scenarios[key] == nil {
			t.Errorf("weir serves %s, which has no scenario", key.Name())
			continue
		}
		for version, newest := p.versions(key); version <= newest; version++ {
			each(fmt.Sprintf("%s/v%d", key.Name(), version), key, version, scenarios[key])
		}
	}
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		each(fmt.Sprintf("random/%d", seed), -1, 0, func(r *run) { randomCases(r, seed) })
	}
	t.Logf("compared %d responses", p.steps)
	return ran == all
}

// pair is the two brokers.
type pair struct {
	kafka, weir  *broker
	kafkaProcess *launch.Process
	steps        int
	barriers     int
	matched      map[string]bool // the patterns of known differences that occurred
	expected     []difference    // besides the known ones
}

// versions returns the range that both brokers serve.
func (p *pair) versions(key kmsg.Key) (oldest, newest int16) {
	k, w := p.kafka.versions[key.Int16()], p.weir.versions[key.Int16()]
	if key == kmsg.Produce {
		k.MinVersion = 3 // both advertise 0
	}
	return max(k.MinVersion, w.MinVersion), min(k.MaxVersion, w.MaxVersion)
}

// run is one scenario. It sends requests of its own API at its version, and all others at their newest.
type run struct {
	*pair
	t       *testing.T
	key     kmsg.Key
	version int16
	prefix  string // of its topics and groups
}

// ask sends req to both brokers, reports unknown differences, and returns Kafka's response.
func (r *run) ask(name string, req kmsg.Request) kmsg.Response {
	r.t.Helper()
	key := kmsg.Key(req.Key())
	_, version := r.versions(key)
	if key == r.key {
		version = r.version
	}
	return r.askAt(name, version, req)
}

// askAt is ask at the given version.
func (r *run) askAt(name string, version int16, req kmsg.Request) kmsg.Response {
	r.t.Helper()
	key := kmsg.Key(req.Key())
	req.SetVersion(version)
	r.steps++
	want, got := r.kafka.ask(r.t, req, r.steps), r.weir.ask(r.t, req, r.steps)
	for _, line := range diff("", treeOf(reflect.ValueOf(want)), treeOf(reflect.ValueOf(got))) {
		line = fmt.Sprintf("%s v%d (%s) %s", key.Name(), version, name, line)
		if pattern, known := explain(line, r.expected...); known {
			r.matched[pattern] = true
		} else {
			r.t.Error(line)
		}
	}
	switch key {
	case kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.CreatePartitions, kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs:
		r.settle()
	}
	return want
}

const barrierTopic = "barrier"

// settle waits until Kafka's broker has applied what its controller has acknowledged. The broker shows a change before
// it acts on it, but applies changes in order: once a second barrier is visible, everything up to the first is in
// effect. weir needs no wait.
func (r *run) settle() {
	for range 2 {
		r.barriers++
		value := strconv.Itoa(r.barriers)
		r.kafka.ask(r.t, alterConfig(topicResource(barrierTopic), change(opSet, "flush.ms", &value)), 0)
		describe := describeConfigs(topicResource(barrierTopic), "flush.ms")
		describe.Version = 1
		r.await(func() bool {
			got := r.kafka.ask(r.t, describe, 0).(*kmsg.DescribeConfigsResponse).Resources[0]
			return len(got.Configs) == 1 && *got.Configs[0].Value == value
		})
	}
}

// await polls until done. The first attempts follow each other at once, because most waits are below a millisecond.
func (r *run) await(done func() bool) {
	for range 20 {
		if done() {
			return
		}
	}
	check(r.t, r.kafkaProcess.Await(r.t.Context(), timeout, done))
}

// awaitBoth repeats a request at each broker until done accepts the response.
func awaitBoth[R kmsg.Response](r *run, req kmsg.Request, done func(R) bool) {
	r.t.Helper()
	_, version := r.versions(kmsg.Key(req.Key()))
	req.SetVersion(version)
	for _, b := range []*broker{r.kafka, r.weir} {
		r.await(func() bool { return done(b.ask(r.t, req, 0).(R)) })
	}
}

// prepare creates the barrier topic and waits for the coordinators of both brokers.
func (r *run) prepare() {
	r.key = -1
	r.ask("setup", createTopics(newTopic(barrierTopic, 1)))
	for _, b := range []*broker{r.kafka, r.weir} {
		r.await(func() bool {
			found := b.ask(r.t, &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"}, 0).(*kmsg.FindCoordinatorResponse)
			for group := 'a'; group <= 'z'; group++ { // these reach every partition of the offsets topic
				beat := &kmsg.HeartbeatRequest{Group: string(group), MemberID: unknownMember}
				if b.ask(r.t, beat, 0).(*kmsg.HeartbeatResponse).ErrorCode != 25 { // UNKNOWN_MEMBER_ID
					return false
				}
			}
			return found.ErrorCode == 0
		})
	}
	awaitTransactionCoordinators(r)
}

// topic creates a topic on both brokers and returns its name. settings alternate between names and values.
func (r *run) topic(name string, partitions int32, settings ...string) string {
	setup := run{pair: r.pair, t: r.t, key: -1}
	setup.ask("setup", createTopics(newTopic(r.prefix+name, partitions, settings...)))
	return r.prefix + name
}
