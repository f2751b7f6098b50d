package apppage

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/sim/timeline"
)

// groupRequests tell how a group's members came and went, which is behind many failures of consumers.
var groupRequests = []kmsg.Key{kmsg.JoinGroup, kmsg.LeaveGroup, kmsg.OffsetCommit}

// trafficDrawing draws the exchanges of a Tap.
type trafficDrawing struct {
	chart   *timeline.Chart
	topics  topicNames
	records *catalog
	decoder *batch.Decoder
	waits   map[string]*partitionWaits // by partition
	// positions are the offsets that were last asked for. A fetch in a session names only those that have changed.
	positions map[position]int64
	hasOpaque bool
}

type position struct {
	conn      *Conn
	partition string
}

func (t *Tap) draw(chart *timeline.Chart) *trafficDrawing {
	d := &trafficDrawing{
		chart: chart, topics: t.topics, records: newCatalog(), decoder: batch.NewDecoder(largestBatch),
		waits: map[string]*partitionWaits{}, positions: map[position]int64{},
	}
	for _, x := range t.exchanges {
		d.exchange(x)
	}
	for _, name := range slices.Sorted(maps.Keys(d.waits)) {
		d.waits[name].drawGaps(chart.Lane(timeline.Partitions, name), chart.Whole.To)
	}
	return d
}

func (d *trafficDrawing) exchange(x *exchange) {
	lane := d.chart.Lane(timeline.Clients, x.conn.client)
	request, response := x.decode()
	if request == nil {
		d.hasOpaque = true
		lane.Add(opaqueItem(x))
		return
	}
	d.topics.learn(response)
	item := timeline.Item{From: x.sent, To: x.answered, Style: timeline.Succeeded}
	item.Text = fmt.Sprintf("%s sends %s to %s", x.conn.client, x.key().Name(), x.conn.node)
	var code int16
	switch request := request.(type) {
	case *kmsg.ProduceRequest:
		answer, _ := response.(*kmsg.ProduceResponse)
		code = d.produce(x, &item, request, answer)
	case *kmsg.FetchRequest:
		answer, _ := response.(*kmsg.FetchResponse)
		code = d.fetch(x, &item, request, answer)
	case *kmsg.OffsetCommitRequest:
		answer, _ := response.(*kmsg.OffsetCommitResponse)
		code = d.commit(x, &item, request, answer)
	}
	if response != nil {
		code = cmp.Or(errorCodeOf(response), code)
	}
	switch {
	case x.response == nil:
		item.Style = timeline.Unknown
		item.Text += ", and gets no response"
	case code != 0 && item.Style != timeline.Read:
		item.Style = timeline.Failed
		item.Text += ", and gets " + errorName(code)
	}
	if slices.Contains(groupRequests, x.key()) {
		item.Role = timeline.Context
	}
	lane.Add(item)
}

func opaqueItem(x *exchange) timeline.Item {
	from := x.conn.client
	to := x.conn.node
	if x.isToClient {
		from, to = to, from
	}
	text := fmt.Sprintf("%s sends %d bytes to %s", from, x.opaqueBytes+len(x.request), to)
	return timeline.Item{From: x.sent, Style: timeline.Note, Text: text}
}

// produce returns the first error of a partition, as fetch and commit do. The response may be nil.
func (d *trafficDrawing) produce(x *exchange, item *timeline.Item, request *kmsg.ProduceRequest,
	response *kmsg.ProduceResponse) (code int16) {
	sent := map[string][]string{}
	for _, t := range request.Topics {
		topic := d.topics.of(t.Topic, t.TopicID)
		for _, p := range t.Partitions {
			name := partitionName(topic, p.Partition)
			eachRecord(d.decoder, p.Records, func(r *batch.Record) { sent[name] = append(sent[name], d.records.name(topic, r)) })
			item.Records = append(item.Records, sent[name]...)
			if request.Acks != 0 {
				d.waitsOf(name).attempt(cmp.Or(sent[name]...), x)
			}
		}
	}
	item.Text = fmt.Sprintf("%s sends %s for %s to %s", x.conn.client, timeline.RecordList(item.Records),
		strings.Join(slices.Sorted(maps.Keys(sent)), ", "), x.conn.node)
	if request.Acks == 0 {
		item.Text += " with acks=0"
	}
	for _, t := range cmp.Or(response, &kmsg.ProduceResponse{}).Topics {
		for _, p := range t.Partitions {
			code = cmp.Or(code, p.ErrorCode)
			if name := partitionName(d.topics.of(t.Topic, t.TopicID), p.Partition); p.ErrorCode == 0 {
				d.acknowledge(x, place{name, p.BaseOffset}, sent[name])
			}
		}
	}
	return code
}

func (d *trafficDrawing) waitsOf(partition string) *partitionWaits {
	if d.waits[partition] == nil {
		d.waits[partition] = &partitionWaits{retried: map[string]int{}}
	}
	return d.waits[partition]
}

func (d *trafficDrawing) acknowledge(x *exchange, first place, records []string) {
	delete(d.waitsOf(first.partition).retried, cmp.Or(records...))
	for i, name := range records {
		p := place{first.partition, first.offset + int64(i)}
		d.records.place(name, p)
		d.records.ackedAt[p] = cmp.Or(d.records.ackedAt[p], x.answered)
	}
	text := fmt.Sprintf("%s acknowledges %s at %s of %s", x.conn.node, timeline.RecordList(records),
		timeline.Offsets(first.offset, first.offset+int64(len(records))), first.partition)
	item := timeline.Item{From: x.answered, Style: timeline.Ack, Text: text, Records: records}
	d.chart.Lane(timeline.Partitions, first.partition).Add(item)
}

func (d *trafficDrawing) fetch(x *exchange, item *timeline.Item, request *kmsg.FetchRequest,
	response *kmsg.FetchResponse) (code int16) {
	for _, t := range request.Topics {
		for _, p := range t.Partitions {
			d.positions[position{x.conn, partitionName(d.topics.of(t.Topic, t.TopicID), p.Partition)}] = p.FetchOffset
		}
	}
	var ranges []string
	for _, t := range cmp.Or(response, &kmsg.FetchResponse{}).Topics {
		topic := d.topics.of(t.Topic, t.TopicID)
		for _, p := range t.Partitions {
			code = cmp.Or(code, p.ErrorCode)
			name := partitionName(topic, p.Partition)
			var offsets []int64
			eachRecord(d.decoder, p.RecordBatches, func(r *batch.Record) {
				if r.Offset < d.positions[position{x.conn, name}] { // a client drops the start of its first batch
					return
				}
				record := d.records.name(topic, r)
				d.records.place(record, place{name, r.Offset})
				item.Records = append(item.Records, record)
				offsets = append(offsets, r.Offset)
			})
			if len(offsets) > 0 {
				ranges = append(ranges, timeline.Offsets(offsets[0], offsets[len(offsets)-1]+1)+" of "+name)
			}
		}
	}
	if len(ranges) > 0 {
		item.Style = timeline.Read
		item.Text = fmt.Sprintf("%s fetches %s from %s: %s", x.conn.client, timeline.RecordList(item.Records), x.conn.node,
			strings.Join(ranges, ", "))
	}
	return code
}

func (d *trafficDrawing) commit(x *exchange, item *timeline.Item, request *kmsg.OffsetCommitRequest,
	response *kmsg.OffsetCommitResponse) (code int16) {
	var offsets []string
	for _, t := range request.Topics {
		for _, p := range t.Partitions {
			name := partitionName(d.topics.of(t.Topic, t.TopicID), p.Partition)
			offsets = append(offsets, fmt.Sprintf("offset %d of %s", p.Offset, name))
		}
	}
	item.Text = fmt.Sprintf("%s commits %s for the group %s", x.conn.client, strings.Join(offsets, ", "), request.Group)
	for _, t := range cmp.Or(response, &kmsg.OffsetCommitResponse{}).Topics {
		for _, p := range t.Partitions {
			code = cmp.Or(code, p.ErrorCode)
		}
	}
	return code
}
