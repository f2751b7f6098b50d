//go:build integration && kafka

package conformance

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The names that probes use. "app-missing" never exists.
var (
	probedTopics = []string{"app-t", "other-t", "app-missing"}
	probedOwners = []string{"app", "other"} // prefixes of groups and transactional ids
)

// probe is a request that changes nothing that later probes depend on.
type probe struct {
	name string
	req  kmsg.Request
}

// filler builds a request of any API. Each list has one element, or one for each name if it lists topics or groups.
type filler struct {
	topics []string
	owner  string
}

func (f filler) request(key kmsg.Key) kmsg.Request {
	req := key.Request()
	f.fill(reflect.ValueOf(req).Elem(), f.topics[0], f.owner)
	return req
}

func (f filler) fill(v reflect.Value, topic, owner string) {
	if d, ok := v.Addr().Interface().(interface{ Default() }); ok {
		d.Default()
	}
	values := map[string]any{
		"Topic": topic, "TopicID": topicID(topic), "TopicNames": f.topics, "SubscribedTopicNames": f.topics[:1],
		"Group": owner + "-g", "GroupID": owner + "-g", "TransactionalID": owner + "-x", "MemberID": unknownMember,
		"Groups": []string{"app-g", "other-g", "app-cg", "other-cg"}, "GroupIDs": []string{"app-sg", "other-sg"},
		"TransactionalIDs": []string{"app-x", "other-x"}, "CoordinatorKey": owner + "-g",
		"CoordinatorKeys": []string{"app-g", "other-g", "app-x"}, "Partitions": []int32{0}, "ProducerID": int64(987654),
		"ValidateOnly": true, "NumPartitions": int32(-1), "ReplicationFactor": int16(-1), "Acks": int16(-1),
		"Records": newBatch(started, "a").encode(), "IncludeAuthorizedOperations": true, "MemberEpoch": int32(77),
		"IncludeClusterAuthorizedOperations": true, "IncludeTopicAuthorizedOperations": true, "ShareSessionEpoch": int32(7),
		"MaxWaitMillis": int32(0), "TimeoutMillis": int32(30000), "ClientSoftwareName": "a", "ClientSoftwareVersion": "1",
		"ProtocolType": "consumer", "Protocol": "range",
	}
	for i := range v.NumField() {
		field, name := v.Field(i), v.Type().Field(i).Name
		switch value := reflect.ValueOf(values[name]); {
		case value.IsValid() && value.Type() == field.Type():
			field.Set(value)
		case value.IsValid() && reflect.PointerTo(value.Type()) == field.Type():
			field.Set(reflect.New(value.Type()))
			field.Elem().Set(value)
		case isStructList(field) && !slices.Contains(unfilledLists, name):
			add := func(topic, owner string) {
				field.Set(reflect.Append(field, reflect.Zero(field.Type().Elem())))
				f.fill(field.Index(field.Len()-1), topic, owner)
			}
			switch name {
			case "Topics":
				for _, topic := range f.topics {
					add(topic, owner)
				}
			case "Groups":
				for _, owner := range probedOwners {
					add(topic, owner)
				}
			default:
				add(topic, owner)
			}
		}
	}
}

var unfilledLists = []string{
	"ForgottenTopics", "ForgottenTopicsData", "Configs", "ReplicaAssignment", "Assignment", "Resources", "Components",
	"AcknowledgementBatches", "Upsertions", "Ops",
}

// probesOf returns the probes of one API. step makes a name unique.
func probesOf(key kmsg.Key, step int) (probes []probe) {
	add := func(name string, req kmsg.Request) { probes = append(probes, probe{name, req}) }
	for _, owner := range probedOwners {
		f := filler{probedTopics, owner}
		if key == kmsg.DeleteTopics {
			f.topics = []string{"app-doomed", "other-doomed", "app-missing"}
		}
		req := f.request(key)
		adjustProbe(req, owner, step)
		if owner == probedOwners[0] || !reflect.DeepEqual(req, probes[0].req) {
			add(owner, req)
		}
	}
	for name, req := range moreProbes(step) {
		if req.Key() == key.Int16() {
			add(name, req)
		}
	}
	return probes
}

// adjustProbe completes the requests that the filler leaves invalid or harmful.
func adjustProbe(req kmsg.Request, owner string, step int) {
	resources := []configResourceName{{2, owner + "-t"}, {2, "app-missing"}, {32, owner + "-g"}, {4, "1"}}
	switch req := req.(type) {
	case *kmsg.MetadataRequest:
		req.Topics = metadata("app-t", "other-t", fmt.Sprint(owner, "-new-", step)).Topics
		req.AllowAutoTopicCreation = true
	case *kmsg.DeleteTopicsRequest:
		for i := range req.Topics {
			req.Topics[i].TopicID = [16]byte{}
		}
	case *kmsg.DeleteGroupsRequest:
		req.Groups = []string{"app-none", "other-none"}
	case *kmsg.InitProducerIDRequest:
		req.TransactionalID, req.ProducerID = new(owner+"-y"), -1
	case *kmsg.ConsumerGroupHeartbeatRequest:
		req.Topics, req.SubscribedTopicNames = nil, []string{"other-t"}
	case *kmsg.OffsetDeleteRequest:
		req.Group = owner + "-cg"
	case *kmsg.OffsetFetchRequest:
		for i := range req.Groups {
			req.Groups[i].MemberID, req.Groups[i].MemberEpoch = nil, -1
		}
	case *kmsg.ShareFetchRequest:
		req.GroupID, req.MemberID, req.ShareSessionEpoch = new(owner+"-sg"), new(firstWorker), 0
		req.MaxRecords, req.MaxBytes, req.BatchSize = 1, 1<<20, 1
		req.Topics = req.Topics[:2] // Kafka fails the whole request for an unknown id
	case *kmsg.AlterShareGroupOffsetsRequest:
		req.GroupID = owner + "-idle"
	case *kmsg.DeleteShareGroupOffsetsRequest:
		req.GroupID = owner + "-idle"
	case *kmsg.DescribeACLsRequest:
		*req = *describeACLs()
	case *kmsg.CreateACLsRequest:
		*req = *createACLs("User:nobody allow read topic t")
	case *kmsg.DeleteACLsRequest:
		*req = *deleteACLs(new("User:nobody"))
	case *kmsg.DescribeConfigsRequest:
		for _, r := range resources {
			req.Resources = append(req.Resources,
				kmsg.DescribeConfigsRequestResource{ResourceType: r.kind, ResourceName: r.name})
		}
	case *kmsg.AlterConfigsRequest:
		for _, r := range resources {
			req.Resources = append(req.Resources,
				kmsg.AlterConfigsRequestResource{ResourceType: r.kind, ResourceName: r.name})
		}
	case *kmsg.IncrementalAlterConfigsRequest:
		for _, r := range resources {
			req.Resources = append(req.Resources,
				kmsg.IncrementalAlterConfigsRequestResource{ResourceType: r.kind, ResourceName: r.name})
		}
	}
}

type configResourceName struct {
	kind kmsg.ConfigResourceType
	name string
}

// moreProbes are the request forms that the filler does not produce.
func moreProbes(step int) map[string]kmsg.Request {
	f := filler{probedTopics, "app"}
	follower := f.request(kmsg.Fetch).(*kmsg.FetchRequest)
	newFollower := *follower
	follower.ReplicaID, newFollower.ReplicaState.ID = 5, 5
	transactional := f.request(kmsg.FindCoordinator).(*kmsg.FindCoordinatorRequest)
	transactional.CoordinatorType, transactional.CoordinatorKey = 1, "app-x"
	byID := func(name string) *kmsg.DeleteTopicsRequest {
		return &kmsg.DeleteTopicsRequest{
			TimeoutMillis: 30000, Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: topicID(name)}},
		}
	}
	return map[string]kmsg.Request{
		"follower": follower, "v15 follower": &newFollower,
		"transaction keys": transactional, "idempotent": kmsg.NewPtrInitProducerIDRequest(),
		"new topic":           filler{[]string{fmt.Sprint("app-dry-", step)}, "app"}.request(kmsg.CreateTopics),
		"one topic":           filler{probedTopics[:1], "app"}.request(kmsg.AddPartitionsToTxn),
		"transactional batch": producer{name: "app-x", id: 987654}.produce("app-t", 0, 0),
		"list topics":         &kmsg.MetadataRequest{}, "list offsets": fetchOffsets("app-g", ""),
		"list partitions": &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 2000},
		"list groups":     kmsg.NewPtrListGroupsRequest(), "list transactions": kmsg.NewPtrListTransactionsRequest(),
		"list their topics": f.request(kmsg.DescribeTransactions),
		"list share offsets": &kmsg.DescribeShareGroupOffsetsRequest{
			Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "app-idle"}},
		},
		"v12 by id": &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{
			{TopicID: topicID("app-t")}, {TopicID: topicID("other-t")}, {TopicID: topicID("app-missing")},
		}},
		"v6 by id": byID("app-victim"),
	}
}

// decisions lists what a response says about authorization: denials, authorized operations and, for a listing, which
// of the prepared resources it has.
func decisions(path string, v reflect.Value, listing bool) (lines []string) {
	if v = reflect.Indirect(v); !v.IsValid() {
		return []string{"connection closed"}
	}
	for i := range v.NumField() {
		switch field, name := v.Field(i), v.Type().Field(i).Name; {
		case strings.HasSuffix(name, "ErrorCode") && slices.Contains([]int64{29, 30, 31, 53}, field.Int()),
			strings.HasSuffix(name, "AuthorizedOperations") && field.Int() >= 0:
			lines = append(lines, fmt.Sprintf("%s.%s=%d", path, name, field.Int()))
		case isStructList(field):
			for j := range field.Len() {
				id := resourceOf(field.Index(j))
				if listing && slices.Contains(listedResources, id) {
					lines = append(lines, path+" lists "+id)
				} else if listing && id != "" {
					continue
				}
				lines = append(lines, decisions(path+"."+name+"["+id+"]", field.Index(j), listing)...)
			}
		}
	}
	slices.Sort(lines)
	return lines
}

var listedResources = []string{"app-t", "other-t", "app-g", "other-g", "app-sg", "app-idle", "app-x", "other-x"}

func resourceOf(element reflect.Value) string {
	for _, name := range []string{"Topic", "Group", "GroupID", "TransactionalID", "Key", "ResourceName"} {
		if f := reflect.Indirect(element.FieldByName(name)); f.Kind() == reflect.String && f.String() != "" {
			return f.String()
		}
	}
	for _, topic := range probedTopics {
		if id := element.FieldByName("TopicID"); id.IsValid() && id.Interface() == topicID(topic) {
			return topic
		}
	}
	return ""
}
