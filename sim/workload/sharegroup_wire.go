package workload

import (
	"cmp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/sim/check"
)

// Error codes that members of share groups meet.
const (
	codeShareUnsupported  = 35
	codeShareNonEmpty     = 68
	codeShareNoGroup      = 69
	codeShareFencedMember = 110
	codeShareRecordState  = 121
	codeShareNoSession    = 122
	codeShareSessionEpoch = 123
)

var shareAckCodes = map[check.ShareAckType]int8{
	check.ShareAccept: 1, check.ShareRelease: 2, check.ShareReject: 3, check.ShareRenew: 4,
}

type shareAckBatch = kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch

// shareRequest is a ShareFetch or a ShareAcknowledge.
type shareRequest struct {
	piggyback  bool // it is a ShareFetch
	closes     bool
	wrongEpoch bool
	acks       []check.ShareAck

	add, forget []int32
	maxRecords  int32
	maxBytes    int32
	exact       bool // the record limit mode
	wait        time.Duration
}

// named returns the partitions that the request lists.
func (r *shareRequest) named() []int32 {
	list := slices.Clone(r.add)
	for _, a := range r.acks {
		list = append(list, a.Index)
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// acksOf returns the acknowledgements of one partition in offset order.
func (r *shareRequest) acksOf(index int32) []check.ShareAck {
	acks := slices.DeleteFunc(slices.Clone(r.acks), func(a check.ShareAck) bool { return a.Index != index })
	slices.SortFunc(acks, func(a, b check.ShareAck) int { return cmp.Compare(a.Offset, b.Offset) })
	return acks
}

// ackBatches returns a batch for each range of offsets, with a single type if they all have the same.
func ackBatches(acks []check.ShareAck) (batches []shareAckBatch) {
	for i, a := range acks {
		if i == 0 || acks[i-1].Offset+1 < a.Offset {
			batches = append(batches, shareAckBatch{FirstOffset: a.Offset})
		}
		b := &batches[len(batches)-1]
		b.LastOffset, b.AcknowledgeTypes = a.Offset, append(b.AcknowledgeTypes, shareAckCodes[a.Type])
	}
	for i, b := range batches {
		if slices.Min(b.AcknowledgeTypes) == slices.Max(b.AcknowledgeTypes) {
			batches[i].AcknowledgeTypes = b.AcknowledgeTypes[:1]
		}
	}
	return batches
}

// encode uses version 1 in every other request that needs nothing of version 2.
func (s *shareSession) encode(r *shareRequest) kmsg.Request {
	renews := slices.ContainsFunc(r.acks, func(a check.ShareAck) bool { return a.Type == check.ShareRenew })
	req := &kmsg.ShareFetchRequest{
		Version: 1 + int16(s.epoch%2), GroupID: &s.group.id, MemberID: &s.member, ShareSessionEpoch: s.epoch,
		MaxWaitMillis: int32(r.wait.Milliseconds()), MaxBytes: r.maxBytes, MaxRecords: r.maxRecords, IsRenewAck: renews,
		Topics:              []kmsg.ShareFetchRequestTopic{{TopicID: s.topicID}},
		ForgottenTopicsData: []kmsg.ShareFetchRequestForgottenTopicsData{{TopicID: s.topicID, Partitions: r.forget}},
	}
	if r.exact {
		req.ShareAcquireMode = 1
	}
	if r.exact || renews {
		req.Version = 2
	}
	switch {
	case r.closes:
		req.ShareSessionEpoch = -1
	case r.wrongEpoch && s.epoch%3 == 2:
		req.ShareSessionEpoch--
	case r.wrongEpoch:
		req.ShareSessionEpoch++
	}
	for _, index := range r.named() {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions,
			kmsg.ShareFetchRequestTopicPartition{Partition: index, AcknowledgementBatches: ackBatches(r.acksOf(index))})
	}
	if r.piggyback {
		return req
	}
	return asShareAcknowledge(req)
}

func asShareAcknowledge(fetch *kmsg.ShareFetchRequest) *kmsg.ShareAcknowledgeRequest {
	topic := kmsg.ShareAcknowledgeRequestTopic{TopicID: fetch.Topics[0].TopicID}
	for _, p := range fetch.Topics[0].Partitions {
		out := kmsg.ShareAcknowledgeRequestTopicPartition{Partition: p.Partition}
		for _, b := range p.AcknowledgementBatches {
			out.AcknowledgementBatches = append(out.AcknowledgementBatches,
				kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch(b))
		}
		topic.Partitions = append(topic.Partitions, out)
	}
	return &kmsg.ShareAcknowledgeRequest{
		Version: fetch.Version, GroupID: fetch.GroupID, MemberID: fetch.MemberID, IsRenewAck: fetch.IsRenewAck,
		ShareSessionEpoch: fetch.ShareSessionEpoch, Topics: []kmsg.ShareAcknowledgeRequestTopic{topic},
	}
}

// decodeShareResponse presents the response to a ShareAcknowledge as that to a ShareFetch without records.
func decodeShareResponse(resp kmsg.Response) *kmsg.ShareFetchResponse {
	ack, ok := resp.(*kmsg.ShareAcknowledgeResponse)
	if !ok {
		return resp.(*kmsg.ShareFetchResponse)
	}
	fetch := &kmsg.ShareFetchResponse{ErrorCode: ack.ErrorCode}
	for _, t := range ack.Topics {
		out := kmsg.ShareFetchResponseTopic{TopicID: t.TopicID}
		for _, p := range t.Partitions {
			out.Partitions = append(out.Partitions,
				kmsg.ShareFetchResponseTopicPartition{Partition: p.Partition, AcknowledgeErrorCode: p.ErrorCode})
		}
		fetch.Topics = append(fetch.Topics, out)
	}
	return fetch
}
