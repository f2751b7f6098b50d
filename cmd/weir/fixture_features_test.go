package main

import (
	"cmp"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/weirmq/weir/cmd/weir/internal/admin"
)

const (
	featureStateFile = "expected.json"
	transactionTopic = "payments"
	fixturePoll      = 20 * time.Millisecond
)

// featureState is what a fixture holds besides fixtureTopic and fixtureGroups: the requests that the release
// acknowledged to its clients, with the offsets and ids that it gave them. Each archive has it as featureStateFile, so
// its field names are frozen.
type featureState struct {
	Written      time.Time
	Transactions []fixtureTransaction
	Compacted    map[string][]fixtureRecord // the remaining records, by topic
	Groups       []fixtureGroup
	ShareGroups  []fixtureShareGroup
	Users        []fixtureUser
	ACLs         []aclBinding
	Quotas       []fixtureQuota
}

type fixtureRecord struct {
	Partition  int32
	Offset     int64
	Key, Value []byte
}

// fixtureTransaction has records in transactionTopic, and an offset of fixtureTopic for the group named ID.
type fixtureTransaction struct {
	ID         string
	Version1   bool // its client predates KIP-890
	ProducerID int64
	Epoch      int16
	Open       bool
	Commit     bool // the outcome, which for an open transaction is still to be requested
	Records    []fixtureRecord
	Offset     int64
}

// fixtureGroup has committed Offset on every partition of fixtureTopic.
type fixtureGroup struct {
	Name, Type string
	Offset     int64
	Member     string // "" if it has left
	Generation int32  // or member epoch
}

func readFeatureState(t *testing.T, dir string) *featureState {
	file, err := os.Open(filepath.Join(dir, featureStateFile))
	require.NoError(t, err)
	defer func() { require.NoError(t, file.Close()) }()
	decoder := json.NewDecoder(file)
	decoder.DisallowUnknownFields()
	var s featureState
	require.NoError(t, decoder.Decode(&s))
	return &s
}

// requireFeatures checks the fixture's featureState, and ends its open transactions.
func (o openFixture) requireFeatures(c eventsClient) {
	if o.want == nil {
		return
	}
	c.requireTransactions(o.want.Transactions)
	for topic, want := range o.want.Compacted {
		require.Equal(c.t, want, c.readThrough(topic, want), topic)
	}
	for _, g := range o.want.Groups {
		c.requireGroup(g)
	}
	for _, g := range o.want.ShareGroups {
		c.requireShareGroup(g)
	}
	c.requireUsers(o.want.Users, o.loginAddress(c.t))
	acls, err := admin.ListACLs(c.ctx, c.Client, []aclBinding{{}})
	require.NoError(c.t, err)
	require.ElementsMatch(c.t, o.want.ACLs, acls)
	c.requireQuotas(o.want.Quotas)
}

func recordOf(r *kgo.Record) fixtureRecord {
	return fixtureRecord{r.Partition, r.Offset, r.Key, r.Value}
}

func compareRecords(a, b fixtureRecord) int {
	return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset))
}

// send produces records, and returns them with their acknowledged offsets.
func (c eventsClient) send(records ...*kgo.Record) (sent []fixtureRecord) {
	for _, r := range records {
		r.Timestamp = time.Now().Add(c.shift)
	}
	require.NoError(c.t, c.ProduceSync(c.ctx, records...).FirstErr())
	for _, r := range records {
		sent = append(sent, recordOf(r))
	}
	return sent
}

// payments returns one record for each partition of transactionTopic.
func payments(value string) (records []*kgo.Record) {
	for p := range int32(fixturePartitions) {
		records = append(records, &kgo.Record{Topic: transactionTopic, Partition: p, Value: []byte(value)})
	}
	return records
}

// readThrough reads a topic from its start, at least to the offsets in want. It sorts by partition and offset.
func (c eventsClient) readThrough(topic string, want []fixtureRecord, opts ...kgo.Opt) (got []fixtureRecord) {
	last := map[int32]int64{}
	for _, r := range want {
		last[r.Partition] = max(last[r.Partition], r.Offset)
	}
	reader := newEventsClient(c.t, c.seeds, append(opts, kgo.ConsumeTopics(topic))...)
	defer reader.Close()
	for len(last) > 0 {
		fetches := reader.PollFetches(c.ctx)
		require.NoError(c.t, fetches.Err(), "%s: waiting for %v", topic, last)
		for r := range fetches.RecordsAll() {
			got = append(got, recordOf(r))
			if r.Offset >= last[r.Partition] {
				delete(last, r.Partition)
			}
		}
	}
	slices.SortStableFunc(got, func(a, b fixtureRecord) int { return cmp.Compare(a.Partition, b.Partition) })
	return got
}

func (c eventsClient) requirePayments(isolation kgo.IsolationLevel, want []fixtureRecord) {
	require.NotEmpty(c.t, want)
	slices.SortFunc(want, compareRecords)
	require.Equal(c.t, want, c.readThrough(transactionTopic, want, kgo.FetchIsolationLevel(isolation)))
}

func (c eventsClient) requireTransactions(transactions []fixtureTransaction) {
	var all, committed []fixtureRecord
	lastStable := map[int32]int64{}
	for _, x := range slices.Backward(transactions) {
		all = append(all, x.Records...)
		for _, r := range x.Records {
			if x.Commit {
				committed = append(committed, r)
			}
			if x.Open {
				lastStable[r.Partition] = r.Offset
			}
		}
	}
	c.requirePayments(kgo.ReadUncommitted(), all)
	unstable := func(r fixtureRecord) bool { return r.Offset >= lastStable[r.Partition] }
	c.requirePayments(kgo.ReadCommitted(), slices.DeleteFunc(slices.Clone(committed), unstable))
	listed, err := kadm.NewClient(c.Client).ListCommittedOffsets(c.ctx, transactionTopic)
	require.NoError(c.t, err)
	for p, offset := range lastStable {
		require.Equal(c.t, offset, listed[transactionTopic][p].Offset, "last stable offset of partition %d", p)
	}
	for _, x := range transactions {
		if x.Open {
			c.requireOpen(x)
			c.endTransaction(x)
		}
		c.requireEnded(x)
	}
	c.requirePayments(kgo.ReadCommitted(), append(committed, c.send(payments("after the upgrade")...)...))
}

func (c eventsClient) describeTransaction(t require.TestingT, id string) kadm.DescribedTransaction {
	described, err := kadm.NewClient(c.Client).DescribeTransactions(c.ctx, id)
	require.NoError(t, err)
	require.NoError(t, described[id].Err, id)
	return described[id]
}

func (c eventsClient) requireOpen(x fixtureTransaction) {
	described := c.describeTransaction(c.t, x.ID)
	require.Equal(c.t, "Ongoing", described.State, x.ID)
	require.Equal(c.t, x.ProducerID, described.ProducerID, x.ID)
	require.Equal(c.t, x.Epoch, described.ProducerEpoch, x.ID)
	require.Len(c.t, described.Topics[transactionTopic], fixturePartitions, x.ID)
	offsets, err := kadm.NewClient(c.Client).FetchOffsets(c.ctx, x.ID)
	require.NoError(c.t, err)
	require.Empty(c.t, offsets, "%s: pending offsets are visible", x.ID)
}

// cli.ClientOptions make a client use the transaction's protocol version.
func (x fixtureTransaction) clientOptions() []kgo.Opt {
	if x.Version1 {
		return []kgo.Opt{kgo.MaxVersions(kversion.V3_8_0())}
	}
	return nil
}

// endTransaction sends the EndTxn of the producer that began x.
func (c eventsClient) endTransaction(x fixtureTransaction) {
	producer := newEventsClient(c.t, c.seeds, x.clientOptions()...)
	defer producer.Close()
	req := kmsg.EndTxnRequest{TransactionalID: x.ID, ProducerID: x.ProducerID, ProducerEpoch: x.Epoch, Commit: x.Commit}
	resp, err := req.RequestWith(c.ctx, producer)
	require.NoError(c.t, err)
	require.NoError(c.t, kerr.ErrorForCode(resp.ErrorCode), x.ID)
}

// requireEnded waits for the markers of x, and checks that its offset shared its outcome.
func (c eventsClient) requireEnded(x fixtureTransaction) {
	var state string
	require.EventuallyWithT(c.t, func(t *assert.CollectT) {
		state = c.describeTransaction(t, x.ID).State
		require.NotContains(t, state, "Prepare", x.ID)
	}, upgradeTimeout, fixturePoll)
	offsets, err := kadm.NewClient(c.Client).FetchOffsets(kadm.RequireStable(c.ctx), x.ID)
	require.NoError(c.t, err)
	if x.Commit {
		require.Equal(c.t, "CompleteCommit", state, x.ID)
		require.Equal(c.t, x.Offset, offsets[fixtureTopic][0].At, x.ID)
	} else {
		require.Equal(c.t, "CompleteAbort", state, x.ID)
		require.Empty(c.t, offsets, x.ID)
	}
}

func (c eventsClient) describeTopic(t require.TestingT, name string) kadm.TopicDetail {
	topics, err := kadm.NewClient(c.Client).ListTopics(c.ctx, name)
	require.NoError(t, err)
	require.NoError(t, topics[name].Err)
	return topics[name]
}

// requireGroup checks a group's offsets and type, and that its member can commit without rejoining.
func (c eventsClient) requireGroup(g fixtureGroup) {
	c.requireCommitted(g.Name, g.Offset)
	listed, err := kadm.NewClient(c.Client).ListGroupsByType(c.ctx, []string{g.Type})
	require.NoError(c.t, err)
	require.Contains(c.t, listed.Groups(), g.Name, "%s groups", g.Type)
	if g.Member != "" {
		c.commitAsMember(g, g.Offset+1)
		c.requireCommitted(g.Name, g.Offset+1)
	}
}

func (c eventsClient) commitAsMember(g fixtureGroup, offset int64) {
	topic := kmsg.OffsetCommitRequestTopic{Topic: fixtureTopic, TopicID: c.describeTopic(c.t, fixtureTopic).ID}
	for p := range int32(fixturePartitions) {
		topic.Partitions = append(topic.Partitions,
			kmsg.OffsetCommitRequestTopicPartition{Partition: p, Offset: offset, LeaderEpoch: -1})
	}
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.MemberID, req.Generation = g.Name, g.Member, g.Generation
	req.Topics = []kmsg.OffsetCommitRequestTopic{topic}
	resp, err := req.RequestWith(c.ctx, c)
	require.NoError(c.t, err)
	for _, p := range resp.Topics[0].Partitions {
		require.NoError(c.t, kerr.ErrorForCode(p.ErrorCode), g.Name)
	}
}
