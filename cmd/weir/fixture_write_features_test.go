//go:build integration && fixtures

package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/cmd/weir/internal/admin"
)

// The compacted topics.
const (
	keepsTombstones = "table"
	dropsTombstones = "purged"
)

// featureWriter uses every feature twice, and records what was acknowledged. A restart between the two rounds uploads
// the early one; a crashed fixture has the late one only in its WALs and metadata log.
type featureWriter struct {
	eventsClient
	state featureState
}

func (w *featureWriter) writeEarly() {
	w.createTopic(transactionTopic, fixturePartitions)
	w.state.Compacted = map[string][]fixtureRecord{}
	w.writeTable(keepsTombstones, "86400000")
	w.writeTable(dropsTombstones, "100")
	w.writeRound("early")
}

func (w *featureWriter) writeLate() {
	w.extendTable(keepsTombstones)
	w.extendTable(dropsTombstones)
	w.writeRound("late")
}

func (w *featureWriter) writeRound(round string) {
	w.writeTransaction(fixtureTransaction{ID: round + "-aborted"})
	w.writeTransaction(fixtureTransaction{ID: round + "-committed", Commit: true})
	w.writeTransaction(fixtureTransaction{ID: round + "-to-commit", Open: true, Commit: true, Version1: round == "early"})
	w.writeTransaction(fixtureTransaction{ID: round + "-to-abort", Open: true, Version1: round == "late"})
	for _, groupType := range []string{"classic", "consumer"} {
		w.writeGroup(fixtureGroup{Name: round + "-" + groupType, Type: groupType}, round == "late")
	}
	w.writeShareGroup(round+"-share", fixtureGroups[round])
	w.writeUser(round)
	w.writeACLs("User:" + round)
	w.writeQuota(round + "-throttled")
}

func (w *featureWriter) save(dir string) {
	w.state.Written = time.Now().UTC()
	data, err := json.MarshalIndent(w.state, "", "\t")
	require.NoError(w.t, err)
	require.NoError(w.t, os.WriteFile(filepath.Join(dir, featureStateFile), data, 0o644))
}

func (w *featureWriter) admin() *kadm.Client { return kadm.NewClient(w.Client) }

// tableRecord returns a tombstone if the value is empty.
func tableRecord(topic, key, value string) *kgo.Record {
	r := &kgo.Record{Topic: topic, Key: []byte(key)}
	if value != "" {
		r.Value = []byte(value)
	}
	return r
}

// writeTable creates a compacted topic, and records what must remain of it after compaction.
func (w *featureWriter) writeTable(topic, deleteRetention string) {
	_, err := w.admin().CreateTopic(w.ctx, 1, -1, map[string]*string{
		"cleanup.policy": new("compact"), "segment.ms": new("100"), "min.cleanable.dirty.ratio": new("0.01"),
		"delete.retention.ms": &deleteRetention,
	}, topic)
	require.NoError(w.t, err)
	var live []fixtureRecord
	for i, keys := range []string{"abcde", "bc", "ce", "bf"} {
		value := fmt.Sprint("version ", i)
		if i == 2 {
			value = ""
		}
		var batch []*kgo.Record
		for _, key := range keys {
			batch = append(batch, tableRecord(topic, string(key), value))
		}
		for _, r := range w.send(batch...) {
			live = slices.DeleteFunc(live, func(old fixtureRecord) bool { return slices.Equal(old.Key, r.Key) })
			if r.Value != nil || topic == keepsTombstones {
				live = append(live, r)
			}
		}
	}
	w.state.Compacted[topic] = live
}

// extendTable waits until the release has compacted a topic, and appends dirty records. The lag keeps the code under
// test from compacting, which would hide the loss of an earlier compaction.
func (w *featureWriter) extendTable(topic string) {
	live := w.state.Compacted[topic]
	require.EventuallyWithT(w.t, func(t *assert.CollectT) {
		require.Equal(t, live, w.readThrough(topic, live))
	}, time.Minute, time.Second)
	lag := []kadm.AlterConfig{{Name: "min.compaction.lag.ms", Value: new("3600000")}}
	altered, err := w.admin().AlterTopicConfigs(w.ctx, lag, topic)
	require.NoError(w.t, err)
	require.NoError(w.t, altered[0].Err)
	w.state.Compacted[topic] = append(live, w.send(tableRecord(topic, "a", "dirty"), tableRecord(topic, "d", ""))...)
}

func (w *featureWriter) writeTransaction(x fixtureTransaction) {
	producer := newEventsClient(w.t, w.seeds,
		append(x.clientOptions(), kgo.TransactionalID(x.ID), kgo.TransactionTimeout(15*time.Minute))...)
	defer producer.Close()
	require.NoError(w.t, producer.BeginTransaction())
	x.Records = producer.send(payments(x.ID)...)
	var err error
	x.ProducerID, x.Epoch, err = producer.ProducerID(w.ctx)
	require.NoError(w.t, err)
	x.Offset = int64(len(w.state.Transactions) + 1)
	producer.commitInTransaction(x)
	if !x.Open {
		require.NoError(w.t, producer.EndTransaction(w.ctx, kgo.TransactionEndTry(x.Commit)))
	}
	w.state.Transactions = append(w.state.Transactions, x)
}

func (c eventsClient) commitInTransaction(x fixtureTransaction) {
	if x.Version1 {
		add := kmsg.AddOffsetsToTxnRequest{
			TransactionalID: x.ID, ProducerID: x.ProducerID, ProducerEpoch: x.Epoch, Group: x.ID,
		}
		added, err := add.RequestWith(c.ctx, c)
		require.NoError(c.t, err)
		require.NoError(c.t, kerr.ErrorForCode(added.ErrorCode))
	}
	commit := kmsg.TxnOffsetCommitRequest{
		TransactionalID: x.ID, ProducerID: x.ProducerID, ProducerEpoch: x.Epoch, Group: x.ID, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{
			Topic: fixtureTopic, TopicID: c.describeTopic(c.t, fixtureTopic).ID,
			Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: x.Offset, LeaderEpoch: -1}},
		}},
	}
	committed, err := commit.RequestWith(c.ctx, c)
	require.NoError(c.t, err)
	require.NoError(c.t, kerr.ErrorForCode(committed.Topics[0].Partitions[0].ErrorCode))
}

func (w *featureWriter) configureGroup(group, name, value string) {
	req := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}}
	resp, err := req.RequestWith(w.ctx, w)
	require.NoError(w.t, err)
	require.NoError(w.t, kerr.ErrorForCode(resp.Resources[0].ErrorCode))
}

// writeGroup joins a group and commits. A member that stays has a session that outlasts any test.
func (w *featureWriter) writeGroup(g fixtureGroup, stay bool) {
	opts := []kgo.Opt{
		kgo.ConsumerGroup(g.Name), kgo.ConsumeTopics(fixtureTopic), kgo.DisableAutoCommit(),
		kgo.SessionTimeout(30 * time.Minute),
	}
	if g.Type == "consumer" {
		w.configureGroup(g.Name, "consumer.session.timeout.ms", "1800000")
		opts = append(opts, kgo.ServerSideBalancer())
	}
	member := newEventsClient(w.t, w.seeds, opts...)
	require.NoError(w.t, member.PollFetches(w.ctx).Err())
	g.Member, g.Generation = member.GroupMetadata()
	g.Offset = int64(len(w.state.Groups) + 10)
	member.commitAsMember(g, g.Offset)
	if !stay {
		member.Close()
		g.Member, g.Generation = "", 0
	}
	w.state.Groups = append(w.state.Groups, g)
}

// writeShareGroup acquires the offsets below end, acknowledges some, and leaves the others in flight.
func (w *featureWriter) writeShareGroup(group string, end int64) {
	var start kadm.Offsets
	start.AddOffset(fixtureTopic, 0, 0, -1)
	altered, err := w.admin().AlterShareGroupOffsets(w.ctx, group, start)
	require.NoError(w.t, err)
	require.NoError(w.t, altered.Error())
	member := newEventsClient(w.t, w.seeds) // it stays connected, which keeps its records locked
	session := member.newShareSession(group, "before-upgrade")
	require.Len(w.t, session.acquireThrough(end-1), int(end))
	g := fixtureShareGroup{Name: group, Acks: map[int64]kgo.AckStatus{
		0: kgo.AckAccept, 1: kgo.AckReject, 2: kgo.AckAccept, 3: kgo.AckRelease, 4: kgo.AckAccept,
		6: kgo.AckReject, 7: kgo.AckAccept, 11: kgo.AckRelease, end - 2: kgo.AckAccept,
	}}
	session.acknowledge(g.Acks)
	w.state.ShareGroups = append(w.state.ShareGroups, g)
}

// writeUser stores a user with both mechanisms and a replaced password, and deletes another.
func (w *featureWriter) writeUser(name string) {
	deleted := fixtureUser{Name: name + "-deleted", Password: "deleted", Mechanism: kadm.ScramSha512, Revoked: true}
	for _, u := range []fixtureUser{
		deleted,
		{Name: name, Password: "replaced", Mechanism: kadm.ScramSha256, Revoked: true},
		{Name: name, Password: name + "-256", Mechanism: kadm.ScramSha256},
		{Name: name, Password: name + "-512", Mechanism: kadm.ScramSha512},
	} {
		set := []kadm.UpsertSCRAM{
			{User: u.Name, Mechanism: u.Mechanism, Iterations: admin.SCRAMIterations, Password: u.Password},
		}
		require.NoError(w.t, admin.AlterUser(w.ctx, w.admin(), u.Name, nil, set))
		w.state.Users = append(w.state.Users, u)
	}
	remove := []kadm.DeleteSCRAM{{User: deleted.Name, Mechanism: deleted.Mechanism}}
	require.NoError(w.t, admin.AlterUser(w.ctx, w.admin(), deleted.Name, remove, nil))
}

func (w *featureWriter) writeACLs(principal string) {
	allow := aclBinding{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: fixtureTopic[:2],
		ResourcePatternType: kmsg.ACLResourcePatternTypePrefixed, Principal: principal, Host: "*",
		Operation: kmsg.ACLOperationAll, PermissionType: kmsg.ACLPermissionTypeAllow,
	}
	deny := aclBinding{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: fixtureTopic,
		ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Principal: principal, Host: "127.0.0.1",
		Operation: kmsg.ACLOperationWrite, PermissionType: kmsg.ACLPermissionTypeDeny,
	}
	deleted := allow
	deleted.ResourceName = transactionTopic
	_, err := admin.CreateACLs(w.ctx, w.Client, []aclBinding{allow, deny, deleted})
	require.NoError(w.t, err)
	_, err = admin.DeleteACLs(w.ctx, w.Client, []aclBinding{deleted})
	require.NoError(w.t, err)
	w.state.ACLs = append(w.state.ACLs, allow, deny)
}

func (w *featureWriter) writeQuota(clientID string) {
	q := fixtureQuota{ClientID: clientID, ByteRate: float64(len(w.state.Quotas) + 1)}
	altered, err := w.admin().AlterClientQuotas(w.ctx, []kadm.AlterClientQuotaEntry{
		{Entity: q.entity(), Ops: []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: q.ByteRate}}},
	})
	require.NoError(w.t, err)
	require.NoError(w.t, altered[0].Err)
	w.state.Quotas = append(w.state.Quotas, q)
}
