package kafka

import (
	"cmp"
	"math"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/groupcoord/group"
	"github.com/weirmq/weir/broker/tenant"
)

// A tenant's topics, groups and transactional ids are stored under names that begin with its namespace prefix. The
// names in its request get that prefix before the request is authorized, and those in the response lose it when the
// response is encoded. Handlers and the authorizer see stored names only, so a name that this file misses is denied.

// tenantAPIs are those that a tenant may send. All others are CLUSTER_AUTHORIZATION_FAILED.
var tenantAPIs = []kmsg.Key{
	kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate, kmsg.DescribeCluster, kmsg.FindCoordinator,
	kmsg.Produce, kmsg.Fetch, kmsg.ListOffsets, kmsg.OffsetForLeaderEpoch, kmsg.DeleteRecords, kmsg.DescribeProducers,
	kmsg.Metadata, kmsg.DescribeTopicPartitions, kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.CreatePartitions,
	kmsg.DescribeConfigs, kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs,
	kmsg.JoinGroup, kmsg.SyncGroup, kmsg.Heartbeat, kmsg.LeaveGroup, kmsg.DescribeGroups, kmsg.ListGroups,
	kmsg.DeleteGroups, kmsg.OffsetCommit, kmsg.OffsetFetch, kmsg.OffsetDelete,
	kmsg.ConsumerGroupHeartbeat, kmsg.ConsumerGroupDescribe, kmsg.StreamsGroupHeartbeat, kmsg.StreamsGroupDescribe,
	kmsg.ShareGroupHeartbeat, kmsg.ShareGroupDescribe, kmsg.ShareFetch, kmsg.ShareAcknowledge,
	kmsg.DescribeShareGroupOffsets, kmsg.AlterShareGroupOffsets, kmsg.DeleteShareGroupOffsets,
	kmsg.InitProducerID, kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn, kmsg.TxnOffsetCommit, kmsg.EndTxn,
	kmsg.DescribeTransactions, kmsg.ListTransactions,
}

// nameKind says how a field holds names.
type nameKind uint8

const (
	holdsTopics nameKind = iota + 1
	holdsIDs             // of groups or transactions
	holdsMessage
	holdsSubscription // in the encoding of the classic consumer protocol
	holdsAssignment   // likewise
)

// nameKinds has the fields of kmsg that hold names, by field or else by structure and field. Patterns stay as they are,
// and are matched against names without the prefix.
var nameKinds = map[string]nameKind{
	"Topic": holdsTopics, "TopicNames": holdsTopics, "SubscribedTopics": holdsTopics, "SubscribedTopicNames": holdsTopics,
	"SourceTopics": holdsTopics, "RepartitionSinkTopics": holdsTopics, "SinkTopic": holdsTopics,
	"ResourceName": holdsTopics,

	"Group": holdsIDs, "Groups": holdsIDs, "GroupID": holdsIDs, "GroupIDs": holdsIDs,
	"TransactionID": holdsIDs, "TransactionalID": holdsIDs, "TransactionalIDs": holdsIDs,
	"CoordinatorKey": holdsIDs, "CoordinatorKeys": holdsIDs, "FindCoordinatorResponseCoordinator.Key": holdsIDs,

	"ErrorMessage": holdsMessage, "AcknowledgeErrorMessage": holdsMessage, "StatusDetail": holdsMessage,

	"JoinGroupRequestProtocol.Metadata": holdsSubscription, "ProtocolMetadata": holdsSubscription,
	"MemberAssignment": holdsAssignment,
}

// nameField is a field of a structure that holds names, or that contains some.
type nameField struct {
	index  int
	kind   nameKind
	nested []nameField // of the structure or its elements
}

// tenantRule is where the messages of an API have names.
type tenantRule struct{ request, response []nameField }

// namespaced gives each of tenantAPIs its rule, and puts the limit on groups in front of the handlers that create one.
func namespaced(table []api) []api {
	for i := range table {
		a := &table[i]
		if slices.Contains(tenantAPIs, kmsg.Key(a.key)) {
			a.tenant = &tenantRule{
				request:  nameFieldsOf(reflect.TypeOf(kmsg.RequestForKey(a.key)).Elem()),
				response: nameFieldsOf(reflect.TypeOf(kmsg.ResponseForKey(a.key)).Elem()),
			}
		}
		if slices.Contains(groupCreatingAPIs, kmsg.Key(a.key)) {
			a.finish = withinGroupLimit(a.finish)
		}
	}
	return table
}

func nameFieldsOf(t reflect.Type) (fields []nameField) {
	for i := range t.NumField() {
		f := t.Field(i)
		element := elementOf(f.Type)
		switch element.Kind() {
		case reflect.Struct:
			if nested := nameFieldsOf(element); nested != nil {
				fields = append(fields, nameField{index: i, nested: nested})
			}
		case reflect.String, reflect.Uint8:
			if kind := cmp.Or(nameKinds[f.Name], nameKinds[t.Name()+"."+f.Name]); kind != 0 {
				fields = append(fields, nameField{index: i, kind: kind})
			}
		}
	}
	return fields
}

func elementOf(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Slice || t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

// renamer adds or removes the prefix of a tenant.
type renamer struct {
	namespace tenant.Namespace
	outward   bool // remove the prefix, for a response
}

// structure changes the fields of v. It replaces nullable strings and lists of strings or bytes instead of writing
// through them, because those of a response may belong to the broker's state.
func (r renamer) structure(v reflect.Value, fields []nameField) {
	for _, f := range fields {
		switch field := v.Field(f.index); {
		case f.nested == nil:
			r.field(field, f.kind)
		case field.Kind() == reflect.Slice:
			for i := range field.Len() {
				r.structure(field.Index(i), f.nested)
			}
		case field.Kind() == reflect.Struct || !field.IsNil():
			r.structure(reflect.Indirect(field), f.nested)
		}
	}
}

func (r renamer) field(v reflect.Value, kind nameKind) {
	switch field := v.Addr().Interface().(type) {
	case *string:
		*field = r.text(*field, kind)
	case **string:
		if *field != nil {
			*field = new(r.text(**field, kind))
		}
	case *[]string:
		*field = convertAll(*field, func(name string) string { return r.text(name, kind) })
	case *[]byte:
		// The protocol type is not in every message. If another protocol's bytes happen to decode as the consumer protocol's,
		// they are renamed too, and the response undoes that.
		rename := func(topic string) string { return r.text(topic, holdsTopics) }
		if kind == holdsSubscription {
			*field = group.RenameSubscription(*field, rename)
		} else {
			*field = group.RenameAssignment(*field, rename)
		}
	}
}

func (r renamer) text(text string, kind nameKind) string {
	switch {
	case kind == holdsMessage:
		return r.namespace.Hide(text)
	case kind == holdsTopics && access.NamesNoTopic(text):
		return text
	case !r.outward && len(text)+len(r.namespace) > math.MaxInt16:
		return text // no response could carry it with the prefix, so it is denied
	case !r.outward:
		return r.namespace.Add(text)
	case r.namespace.Owns(text):
		return r.namespace.Strip(text)
	}
	return "" // a name outside the namespace, which an operator has brought into the tenant's group
}

// enterNamespace turns the names of a tenant's request into stored ones, or refuses an API without a rule.
func (c *call) enterNamespace() {
	if c.api.tenant == nil {
		c.refused, c.done = encode(c, errorResponse(c.req, codeClusterAuthFailed)), true
		return
	}
	c.namespace = c.identity.Namespace
	renamer{namespace: c.namespace}.structure(reflect.ValueOf(c.req).Elem(), c.api.tenant.request)
}

// leaveNamespace is the inverse of enterNamespace for the response.
func (c *call) leaveNamespace(resp kmsg.Response) {
	renamer{namespace: c.namespace, outward: true}.structure(reflect.ValueOf(resp).Elem(), c.api.tenant.response)
}

// hidesTopic reports whether an id is that of a topic outside the sender's namespace.
func (c *call) hidesTopic(s *Server, id [16]byte) bool {
	if c.identity.Namespace == "" {
		return false
	}
	t := s.Topics.ByID(id)
	return t != nil && !c.identity.Namespace.Owns(t.Name)
}

// visibleProduced is leaveNamespace for Produce. Metrics and traces go on using the stored names.
func visibleProduced(n tenant.Namespace, topics []producedTopic) []producedTopic {
	if n == "" {
		return topics
	}
	return convertAll(topics, func(t producedTopic) producedTopic {
		t.name = n.Strip(t.name)
		for i := range t.items {
			t.items[i].text = n.Hide(t.items[i].text)
		}
		return t
	})
}

// visibleFetched is visibleProduced for Fetch.
func visibleFetched(n tenant.Namespace, topics []fetchedTopic) []fetchedTopic {
	if n == "" {
		return topics
	}
	return convertAll(topics, func(t fetchedTopic) fetchedTopic {
		t.name = n.Strip(t.name)
		return t
	})
}
