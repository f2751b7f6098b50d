package workload

import (
	"fmt"
	"reflect"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/check"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/sim/internal/faultlog"
)

// duty is a broker's part as the leader of a partition or as a coordinator. Without either it is just the broker.
type duty struct {
	broker string
	destination
	topicID         [16]byte // in the requests that have no name
	transactionalID string
}

// dutyResult is the error code that a response has for one duty.
type dutyResult struct {
	duty
	code int16
}

// kafkaNotAccepted judges a refused dial. A tunnel's address may have gone at any time since the client was told it.
func (e excuses) kafkaNotAccepted(l *line) {
	r := faultlog.Request{Symptom: faultlog.NotAccepted, Since: l.workedAt, Entry: l.entry()}
	if r.Entry != "" {
		r.Since = l.toldAt
	}
	e.unserved(r, l.broker(), "Kafka at "+l.addr)
}

// kafkaFailed judges a Kafka request that got no response.
func (e excuses) kafkaFailed(l *line, req kmsg.Request, err error) {
	r := faultlog.Request{Symptom: faultlog.SymptomOf(err), Since: l.workedAt, Entry: l.entry()}
	if r.Symptom == faultlog.TimedOut {
		if req.Key() == int16(kmsg.JoinGroup) || req.Key() == int16(kmsg.SyncGroup) {
			return // they wait for the other members, so requireAssignment checks them
		}
		r.Since = l.sentAt
	}
	e.unserved(r, l.broker(), fmt.Sprintf("%s: %v", kmsg.NameForKey(req.Key()), err))
}

// kafkaResponded judges the error codes by which a broker says that it cannot serve a request. Any broker may disown a
// partition or a group, but one that has served it needs a fault or a move since then.
func (e excuses) kafkaResponded(l *line, req kmsg.Request, resp kmsg.Response) {
	broker := machineOf(l.broker())
	if l.entry() != "" {
		e.c.exercised.Add(WorkTunneled, 1)
	}
	e.servedAt[duty{broker: broker}] = l.sentAt
	for _, result := range resultsOf(req, resp) {
		result.broker = broker
		since, refused := l.sentAt, false
		switch result.code {
		case 0:
			e.servedAt[result.duty] = l.sentAt
		case codeTimedOut, codeStorage, codeNetwork, codeTooFewReplicas:
			refused = result.partition.Topic != greedyName
		case codeUnknownTopic, codeLeaderNotAvail, codeNotLeader, codeLoading, codeNoCoordinator, codeNotCoordinator:
			since, refused = e.servedAt[result.duty]
			refused = refused && since < l.sentAt && !result.mayBeDeleted() && !e.awaitsAbortMarker(req, result.code)
		}
		if refused {
			disowned := result.code == codeNotLeader || result.code == codeNotCoordinator
			e.unserved(faultlog.Request{Symptom: faultlog.Refused, Since: since, Disowned: disowned}, l.broker(),
				fmt.Sprintf("%s for %s: error code %d", kmsg.NameForKey(req.Key()), result.duty, result.code))
		}
	}
}

// awaitsAbortMarker reports whether a request commits offsets in a transaction that has timed out. The group
// coordinator has the client retry until the marker is durable.
func (e excuses) awaitsAbortMarker(req kmsg.Request, code int16) bool {
	commit, ok := req.(*kmsg.TxnOffsetCommitRequest)
	if !ok || code != codeNoCoordinator {
		return false
	}
	deadline, began := e.txnDeadlines[commit.TransactionalID]
	return began && e.c.w.Now() >= deadline
}

func (d duty) String() string {
	switch {
	case d.topicID != [16]byte{}:
		return fmt.Sprintf("partition %d of topic %x", d.partition.Index, d.topicID)
	case d.partition.Topic != "":
		return d.partition.String()
	}
	return d.group + d.transactionalID
}

// mayBeDeleted reports whether the duty is for the topic that clients delete while they use it.
func (d duty) mayBeDeleted() bool {
	return d.partition.Topic == adminTopic || d.group == adminGroup
}

// resultsOf returns the error codes of a response from a leader or a coordinator.
func resultsOf(req kmsg.Request, resp kmsg.Response) (results []dutyResult) {
	r, routed := req.(*routedRequest)
	ofSession := req.Key() == int16(kmsg.Fetch) // its code says nothing about its partitions
	if routed && r.code != nil && r.destination != (destination{}) && !ofSession {
		return []dutyResult{{duty{destination: r.destination}, r.code(resp)}}
	}
	d := duty{destination: destination{group: groupOf(req)}, transactionalID: transactionalIDOf(req)}
	if d != (duty{}) {
		return []dutyResult{{d, firstErrorCode(reflect.ValueOf(resp).Elem())}}
	}
	add := func(topic string, id [16]byte, index int32, code int16) {
		to := destination{partition: check.Partition{Topic: topic, Index: index}}
		results = append(results, dutyResult{duty{destination: to, topicID: id}, code})
	}
	switch r := resp.(type) {
	case *kmsg.ProduceResponse:
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				add(t.Topic, t.TopicID, p.Partition, p.ErrorCode)
			}
		}
	case *kmsg.FetchResponse:
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				add(t.Topic, t.TopicID, p.Partition, p.ErrorCode)
			}
		}
	case *kmsg.ListOffsetsResponse:
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				add(t.Topic, [16]byte{}, p.Partition, p.ErrorCode)
			}
		}
	case *kmsg.ShareFetchResponse, *kmsg.ShareAcknowledgeResponse:
		for _, t := range decodeShareResponse(resp).Topics {
			for _, p := range t.Partitions {
				if code := max(p.ErrorCode, p.AcknowledgeErrorCode); code != 0 || len(p.AcquiredRecords) > 0 {
					add("", t.TopicID, p.Partition, code) // an empty result does not show that the broker leads
				}
			}
		}
	}
	return results
}

// firstErrorCode returns the error code of a response, or else that of its first group, topic or partition.
func firstErrorCode(v reflect.Value) int16 {
	if code := v.FieldByName("ErrorCode"); code.IsValid() && code.Int() != 0 {
		return int16(code.Int())
	}
	for _, name := range []string{"Groups", "Topics", "Partitions"} {
		list := v.FieldByName(name)
		if list.Kind() == reflect.Slice && list.Len() > 0 && list.Index(0).Kind() == reflect.Struct {
			return firstErrorCode(list.Index(0))
		}
	}
	return 0
}

// evicted judges the loss of a producer's epoch or a member's place. The client renewed it with a request from since,
// for at least timeout. A request that the client has abandoned may end it too, whenever it arrives.
func (e excuses) evicted(a *actor, since host.Time, timeout time.Duration, detail string) {
	const rounding = 2 * time.Millisecond // of a broker's timestamps
	abandoned := a.wire.abandonedAt != 0 && a.wire.abandonedAt > since.Add(-faultlog.Patience)
	if !abandoned && e.c.w.Now().Sub(since)+rounding < timeout {
		l := a.wire.line
		e.unserved(faultlog.Request{Symptom: faultlog.Evicted, Since: since, Entry: l.entry()}, l.broker(), detail)
	}
}
