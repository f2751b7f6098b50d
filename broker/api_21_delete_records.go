package broker

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/host"
)

const (
	deleteToHighWatermark = -1
	// deleteRetry is the pause between attempts while a deletion waits for an upload.
	deleteRetry = 20 * time.Millisecond
)

// recordDeletion is one partition of a DeleteRecords request.
type recordDeletion struct {
	trim
	out *kmsg.DeleteRecordsResponseTopicPartition
}

// DeleteRecords (key 21), v0–2.
//
// Behavior: raises each log start offset to the given offset, or to the high watermark for -1, and responds with the
// new log start offset once the controllers have stored it. Records that are only in the WAL are uploaded first. After
// REQUEST_TIMED_OUT or NOT_LEADER_OR_FOLLOWER a part of the deletion, or all of it, may have taken effect.
func handleDeleteRecords(b *Broker, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.DeleteRecordsRequest)
	resp := req.ResponseKind().(*kmsg.DeleteRecordsResponse)
	sc, cancel := b.within(sc, req.TimeoutMillis)
	defer cancel()
	refusal := codeNone
	if b.catchUp(sc) != nil {
		refusal = codeRequestTimedOut
	} else if !hasStorageLevel(b.meta) {
		b.h.Log().Warn(needsUpgrade("DeleteRecords")) // the response has no field for a message
		refusal = codeUnsupportedVersion
	}
	var pending []*recordDeletion
	for _, rt := range req.Topics {
		out := make([]kmsg.DeleteRecordsResponseTopicPartition, len(rt.Partitions))
		t, topicCode := b.find(rt.Topic, [16]byte{}, false)
		if refusal != codeNone {
			topicCode = refusal
		}
		for i, want := range rt.Partitions {
			d, code := &recordDeletion{trim: trim{offset: want.Offset}, out: &out[i]}, topicCode
			if code == codeNone {
				d.part, code = b.awaitPart(sc, t, want.Partition, c.received.Add(arrivalWait))
			}
			if code == codeNone {
				pending, code = append(pending, d), codeRequestTimedOut // until it is settled
			}
			out[i].Partition, out[i].LowWatermark, out[i].ErrorCode = want.Partition, -1, int16(code)
		}
		resp.Topics = append(resp.Topics, kmsg.DeleteRecordsResponseTopic{Topic: rt.Topic, Partitions: out})
	}
	b.trimmer.deleteRecords(sc, pending)
	return encode(c, resp), nil
}

// deleteRecords retries the deletions until all are settled or sc ends. It trims what is already uploaded first,
// because that frees space for the upload when the store is full.
func (t *trimmer) deleteRecords(sc *host.Scope, pending []*recordDeletion) {
	for uploading := false; ; {
		if pending = slices.DeleteFunc(pending, (*recordDeletion).settle); len(pending) == 0 {
			return
		}
		trims := make([]trim, len(pending))
		for i, d := range pending {
			trims[i] = d.trim
		}
		needsUpload, _ := t.apply(sc, trims) // an unknown outcome is retried
		if needsUpload && !uploading {
			uploading = true
			t.requestUpload()
		}
		pending = slices.DeleteFunc(pending, (*recordDeletion).settle)
		if len(pending) == 0 || t.b.h.Sleep(sc, deleteRetry) != nil {
			return
		}
	}
}

// settle fills in the response and reports true if the deletion is complete or not allowed.
func (d *recordDeletion) settle() bool {
	m, code := d.part.marks(-1, false)
	config := d.part.limits()
	d.configVersion = config.version
	if d.offset == deleteToHighWatermark {
		d.offset = m.end
	}
	switch {
	case code != codeNone:
	case config.Compact && !config.Delete:
		code = codePolicyViolation
	case d.offset < 0 || d.offset > m.end:
		code = codeOffsetOutOfRange
	case d.offset > m.logStart:
		return false
	default:
		d.out.LowWatermark = m.logStart
	}
	d.out.ErrorCode = int16(code)
	return true
}
