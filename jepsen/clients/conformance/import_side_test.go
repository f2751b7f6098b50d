//go:build integration && kafka

package conformance

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// side is Kafka or weir, as an ordinary client sees it.
type side struct {
	t      testing.TB
	ctx    context.Context
	addr   string
	client *kgo.Client
	admin  *kadm.Client
}

func newSide(t testing.TB, addr string) *side {
	ctx, cancel := context.WithTimeout(t.Context(), 10*timeout)
	t.Cleanup(cancel)
	s := &side{t: t, ctx: ctx, addr: addr}
	s.client = s.producer()
	s.admin = kadm.NewClient(s.client)
	return s
}

// retry calls attempt until it succeeds, and fails the test with its last error if it never does.
func retry(t testing.TB, attempt func() error) {
	t.Helper()
	deadline := time.Now().Add(2 * timeout)
	for err := attempt(); err != nil; err = attempt() {
		if time.Now().After(deadline) {
			t.Fatalf("timed out: %v", err)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// waitFor polls until done.
func waitFor(t testing.TB, what string, done func() bool) {
	t.Helper()
	retry(t, func() error {
		if done() {
			return nil
		}
		return fmt.Errorf("waiting for %s", what)
	})
}

func (s *side) awaitReady() {
	waitFor(s.t, "a broker at "+s.addr, func() bool {
		brokers, err := s.admin.ListBrokers(s.ctx)
		return err == nil && len(brokers) > 0
	})
}

// producer returns a client that writes each record to the partition that the record names.
func (s *side) producer(opts ...kgo.Opt) *kgo.Client {
	return newClient(s.t, s.addr, append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
}

// transactor returns a producer whose transactions stay open for longer than any test runs.
func (s *side) transactor(id string) *kgo.Client {
	return s.producer(kgo.TransactionalID(id), kgo.TransactionTimeout(10*timeout))
}

// create creates a topic with settings of the form NAME=VALUE, and waits for its leaders.
func (s *side) create(topic string, partitions int32, settings ...string) {
	s.t.Helper()
	values := map[string]*string{}
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		values[name] = &value
	}
	createTopic(s.t, s.client, topic, partitions, values)
	s.bounds(topic)
}

func (s *side) alter(topic, name, value string) {
	altered, err := s.admin.AlterTopicConfigs(s.ctx, []kadm.AlterConfig{{Name: name, Value: &value}}, topic)
	check(s.t, err)
	check(s.t, altered[0].Err)
}

func (s *side) settings(topic string) map[string]string {
	described, err := s.admin.DescribeTopicConfigs(s.ctx, topic)
	check(s.t, err)
	check(s.t, described[0].Err)
	values := map[string]string{}
	for _, setting := range described[0].Configs {
		values[setting.Key] = setting.MaybeValue()
	}
	return values
}

func (s *side) deleteTopic(topic string) {
	_, err := s.admin.DeleteTopic(s.ctx, topic)
	check(s.t, err)
	waitFor(s.t, "the deletion of "+topic, func() bool { return !s.has(topic) })
	s.client.PurgeTopicsFromClient(topic)
}

func (s *side) has(topic string) bool {
	resp, err := kmsg.NewPtrMetadataRequest().RequestWith(s.ctx, s.client)
	check(s.t, err)
	return slices.ContainsFunc(resp.Topics, func(t kmsg.MetadataResponseTopic) bool { return *t.Topic == topic })
}

// trim deletes the records of partition 0 below an offset.
func (s *side) trim(topic string, offset int64) {
	deleted, err := s.admin.DeleteRecords(s.ctx, kadm.OffsetsList{{Topic: topic, At: offset}}.Offsets())
	check(s.t, err)
	check(s.t, deleted.Error())
}

// newRecords returns n records for each of the first partitions. No key or value repeats, and the values compress.
func newRecords(topic string, partitions int32, n int) (records []*kgo.Record) {
	for i := range int(partitions) * n {
		id := rand.Text()
		records = append(records, &kgo.Record{
			Topic: topic, Partition: int32(i) % partitions, Key: []byte(id), Value: []byte(strings.Repeat(id, 4)),
			Headers: []kgo.RecordHeader{{Key: "index", Value: fmt.Append(nil, i)}},
		})
	}
	return records
}

func (s *side) send(records ...*kgo.Record) {
	s.t.Helper()
	check(s.t, s.client.ProduceSync(s.ctx, records...).FirstErr())
}

// write appends n records to partition 0.
func (s *side) write(topic string, n int) {
	s.t.Helper()
	s.send(newRecords(topic, 1, n)...)
}

func transact(ctx context.Context, producer *kgo.Client, end kgo.TransactionEndTry, records ...*kgo.Record) error {
	if err := producer.BeginTransaction(); err != nil {
		return err
	}
	if err := producer.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	return producer.EndTransaction(ctx, end)
}

// writeTransactions appends a transaction of two records to partition 0 for each of ends.
func (s *side) writeTransactions(topic string, ends ...kgo.TransactionEndTry) {
	producer := s.transactor(topic)
	for _, end := range ends {
		check(s.t, transact(s.ctx, producer, end, newRecords(topic, 1, 2)...))
	}
	s.awaitMarkers(topic)
}

// openTransaction appends two records to partition 0, and returns the function that ends their transaction.
func (s *side) openTransaction(topic string) func(kgo.TransactionEndTry) {
	producer := s.transactor(topic + "-open")
	check(s.t, producer.BeginTransaction())
	check(s.t, producer.ProduceSync(s.ctx, newRecords(topic, 1, 2)...).FirstErr())
	return func(end kgo.TransactionEndTry) {
		check(s.t, producer.EndTransaction(s.ctx, end))
		s.awaitMarkers(topic)
	}
}

// awaitMarkers waits until no transaction is open. A coordinator writes the markers after it has responded.
func (s *side) awaitMarkers(topic string) {
	waitFor(s.t, "the markers in "+topic, func() bool {
		return !slices.ContainsFunc(s.bounds(topic), func(b logBounds) bool { return b.stable < b.end })
	})
}

// keepWriting calls write repeatedly, until the test calls the result or ends.
func (s *side) keepWriting(write func() error) (stop func()) {
	ctx, cancel := context.WithCancel(s.ctx)
	var writer sync.WaitGroup
	writer.Go(func() {
		for tick := time.Tick(feedInterval); ctx.Err() == nil; <-tick {
			if err := write(); err != nil {
				s.t.Errorf("write to %s: %v", s.addr, err)
				return
			}
		}
	})
	stop = func() {
		cancel()
		writer.Wait()
	}
	s.t.Cleanup(stop)
	return stop
}

// keepProducing writes to the first partitions of a topic, until the test calls the result or ends.
func (s *side) keepProducing(topic string, partitions int32) (stop func()) {
	return s.keepWriting(func() error {
		return s.client.ProduceSync(s.ctx, newRecords(topic, partitions, 3)...).FirstErr()
	})
}

// commit sets a group's offset in partition 0.
func (s *side) commit(group, topic string, offset int64) {
	s.commitOffset(group, kadm.Offset{Topic: topic, At: offset, LeaderEpoch: -1})
}

func (s *side) commitOffset(group string, offset kadm.Offset) {
	retry(s.t, func() error { return s.admin.CommitAllOffsets(s.ctx, group, kadm.OffsetsList{offset}.Offsets()) })
}

// committed returns a group's offset in partition 0, which is -1 if it has none.
func (s *side) committed(group, topic string) kadm.Offset {
	offsets, err := s.admin.FetchOffsets(s.ctx, group)
	if !errors.Is(err, kerr.GroupIDNotFound) {
		check(s.t, err)
	}
	if offset, found := offsets.Lookup(topic, 0); found {
		return kadm.Offset{At: offset.At, LeaderEpoch: offset.LeaderEpoch, Metadata: offset.Metadata}
	}
	return kadm.Offset{At: -1}
}

func (s *side) awaitCommitted(group, topic string, offset int64) {
	s.t.Helper()
	waitFor(s.t, fmt.Sprint("offset ", offset, " of ", group), func() bool {
		return s.committed(group, topic).At == offset
	})
}

// joinGroup returns a new member of a group that commits nothing, and the first record that it has received.
func (s *side) joinGroup(group, topic string) (*kgo.Client, *kgo.Record) {
	member := newClient(s.t, s.addr, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit())
	fetches := member.PollRecords(s.ctx, 1)
	check(s.t, fetches.Err())
	return member, fetches.Records()[0]
}
