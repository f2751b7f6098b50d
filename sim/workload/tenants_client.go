package workload

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

const codeTenantFull = 44 // POLICY_VIOLATION

// tenantClient is the client of a tenant during one operation. It records what it is shown, and requires no success.
type tenantClient struct {
	*tenantRun
	a           *actor
	sc          *host.Scope
	rng         *rand.Rand
	self, other *tenantState
	conns       []tenantConn
}

func (k *tenantClient) saw(resp kmsg.Response, kind check.SightingKind, value string) {
	k.history.Sightings = append(k.history.Sightings,
		check.Sighting{Tenant: k.self.name, API: kmsg.NameForKey(resp.Key()), Kind: kind, Value: value})
}

// leader finds it as the operator, whose connections know the way in a cluster.
func (k *tenantClient) leader(of *tenantState) string {
	return k.brokerFor(destination{partition: check.Partition{Topic: of.storedName(tenantTopic)}})
}

func (k *tenantClient) use() {
	if k.self.topicID == [16]byte{} {
		k.createTopics(tenantTopic)
		k.listTopics()
		return
	}
	for range 3 {
		pick(k.rng, k.produce, k.produce, func() { k.fetch(0) }, k.listTopics, k.useGroup, k.useNeighboursID,
			func() { k.createTopics(k.self.names()...) })()
	}
}

// createTopics sends all in one request, so that the broker proposes them concurrently.
func (k *tenantClient) createTopics(names ...string) {
	req := &kmsg.CreateTopicsRequest{TimeoutMillis: 2000}
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: 1, ReplicationFactor: -1})
	}
	resp := askAsTenant[*kmsg.CreateTopicsResponse](k, k.anyBroker(), k.anyVersion(req, 4))
	if resp == nil {
		return
	}
	for _, t := range resp.Topics {
		k.saw(resp, check.SawName, t.Topic)
		switch {
		case t.ErrorCode == codeTenantFull:
			k.c.exercised.Add(check.WorkTenantFull, 1)
		case t.ErrorCode == codeTopicExists && t.ErrorMessage != nil:
			k.saw(resp, check.SawName, strings.TrimSuffix(strings.TrimPrefix(*t.ErrorMessage, "topic "), " already exists"))
		}
	}
}

func (k *tenantClient) listTopics() {
	resp := askAsTenant[*kmsg.MetadataResponse](k, k.anyBroker(), k.anyVersion(&kmsg.MetadataRequest{}, 10))
	if resp == nil {
		return
	}
	for _, t := range resp.Topics {
		k.saw(resp, check.SawName, *t.Topic)
		if *t.Topic == tenantTopic {
			k.self.topicID = t.TopicID
		}
	}
}

// produceRequest names the topic in both ways. Its record holds the name of the tenant that sends it.
func (k *tenantClient) produceRequest(id [16]byte) *kmsg.ProduceRequest {
	data, err := batch.Build(batch.Plain(), batch.Record{Value: []byte(k.self.name), Timestamp: k.a.h.Wall().UnixMilli()})
	if err != nil {
		k.c.w.Fail(fmt.Errorf("build a batch: %w", err))
	}
	return &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 2000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: tenantTopic, TopicID: id, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: data}},
	}}}
}

func (k *tenantClient) produce() {
	req := k.anyVersion(k.produceRequest(k.self.topicID), 3)
	resp := askAsTenant[*kmsg.ProduceResponse](k, k.leader(k.self), req)
	if resp == nil {
		return
	}
	t := resp.Topics[0]
	if t.TopicID != k.self.topicID {
		k.saw(resp, check.SawName, t.Topic)
	}
	if p := t.Partitions[0]; p.ErrorCode == 0 {
		k.self.acked = max(k.self.acked, p.BaseOffset+1)
	} else {
		k.forget(k.leader(k.self))
	}
}

func fetchOfTenant(id [16]byte, offset int64) *kmsg.FetchRequest {
	req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.PartitionMaxBytes = offset, 1<<20
	req.MaxWaitMillis, req.MinBytes = 100, 1
	req.Topics = []kmsg.FetchRequestTopic{
		{Topic: tenantTopic, TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{p}},
	}
	return req
}

// fetch returns the partition of the response, or nil.
func (k *tenantClient) fetch(offset int64) *kmsg.FetchResponseTopicPartition {
	resp := askAsTenant[*kmsg.FetchResponse](k, k.leader(k.self), k.anyVersion(fetchOfTenant(k.self.topicID, offset), 4))
	if resp == nil || len(resp.Topics) == 0 {
		return nil
	}
	t := resp.Topics[0]
	if t.TopicID != k.self.topicID {
		k.saw(resp, check.SawName, t.Topic)
	}
	decoder := batch.NewDecoder(1 << 20)
	for data := t.Partitions[0].RecordBatches; len(data) > 0; {
		b, err := batch.Parse(data)
		if err != nil || decoder.OpenCompacted(b) != nil {
			k.c.fail(oracleAnswer, "tenant %s has fetched a malformed batch", k.self.name)
			return nil
		}
		for record := (batch.Record{}); decoder.Next(&record); {
			k.saw(resp, check.SawData, string(record.Value))
		}
		data = data[b.Size():]
	}
	return &t.Partitions[0]
}

func (k *tenantClient) readLast() error {
	if k.self.acked == 0 {
		return nil
	}
	switch p := k.fetch(k.self.acked - 1); {
	case p == nil:
		return errors.New("it cannot log in and fetch")
	case p.ErrorCode != 0 || len(p.RecordBatches) == 0:
		k.forget(k.leader(k.self))
		return fmt.Errorf("its record at offset %d is missing, with code %d", k.self.acked-1, p.ErrorCode)
	default:
		k.c.exercised.Add(WorkTenantsKept, 1)
	}
	return nil
}

// useGroup commits an offset that holds the tenant's name, and lists the groups and offsets.
func (k *tenantClient) useGroup() {
	group := pick(k.rng, k.self.names()...)
	broker := k.brokerFor(destination{group: k.self.storedName(group)})
	commit := &kmsg.OffsetCommitRequest{Version: 8, Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
		Topic: tenantTopic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{LeaderEpoch: -1, Metadata: &k.self.name}},
	}}}
	if k.rng.IntN(2) == 0 {
		askAsTenant[*kmsg.OffsetCommitResponse](k, broker, commit)
	}
	all := &kmsg.OffsetFetchRequest{Version: 7, Group: group}
	if resp := askAsTenant[*kmsg.OffsetFetchResponse](k, broker, all); resp != nil {
		for _, t := range resp.Topics {
			k.saw(resp, check.SawName, t.Topic)
			k.saw(resp, check.SawData, *t.Partitions[0].Metadata)
		}
	}
	if resp := askAsTenant[*kmsg.ListGroupsResponse](k, broker, &kmsg.ListGroupsRequest{Version: 4}); resp != nil {
		for _, g := range resp.Groups {
			k.saw(resp, check.SawName, g.Group)
		}
	}
}

// useNeighboursID writes to and reads from the other tenant's topic at its leader.
func (k *tenantClient) useNeighboursID() {
	if k.other.topicID == [16]byte{} {
		return
	}
	answered := func(resp kmsg.Response, code int16) {
		value := strconv.Itoa(int(code))
		if code == codeUnknownTopicID {
			value = check.UnknownTopicID
		}
		k.saw(resp, check.SawForeign, value)
	}
	broker, produce, fetch := k.leader(k.other), k.produceRequest(k.other.topicID), fetchOfTenant(k.other.topicID, 0)
	produce.Version, fetch.Version = 13, 13
	if resp := askAsTenant[*kmsg.ProduceResponse](k, broker, produce); resp != nil {
		answered(resp, resp.Topics[0].Partitions[0].ErrorCode)
	}
	if resp := askAsTenant[*kmsg.FetchResponse](k, broker, fetch); resp != nil && len(resp.Topics) > 0 {
		answered(resp, resp.Topics[0].Partitions[0].ErrorCode)
	}
}
