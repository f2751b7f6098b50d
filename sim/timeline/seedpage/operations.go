package seedpage

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/timeline"
	"github.com/weirmq/weir/sim/timeline/recording"
)

// observerClient has the ends of partitions that the simulator reads from the brokers' state, without a request.
const observerClient = 99

// drawOperations draws the history, and the gaps of the partitions that it writes to.
func (d *drawing) drawOperations() {
	waits := map[string][]timeline.Period{} // by partition
	for i := range d.history.Ops {
		op := &d.history.Ops[i]
		name := fmt.Sprint("client ", op.Client)
		if op.Client == observerClient {
			name = "observer"
		}
		lane := d.chart.Lane(timeline.Clients, name)
		lane.IsMinor = op.Client == observerClient
		d.opItems = append(d.opItems, itemRef{lane, len(lane.Items)})
		item := operationItem(name, op, d.kept.Replies[recording.RequestOf(op)])
		lane.Add(item)
		if op.Kind != check.Produce {
			continue
		}
		wait := timeline.Period{From: item.From, To: item.To}
		if item.To < item.From { // its client still waited when the run ended
			wait.To = d.chart.Whole.To
		}
		waits[partitionOf(op)] = append(waits[partitionOf(op)], wait)
	}
	for _, name := range slices.Sorted(maps.Keys(waits)) {
		lane := d.chart.Lane(timeline.Partitions, name)
		lane.IsMinor = false
		lane.AddGaps(waits[name])
	}
}

func operationItem(client string, op *check.Op, reply recording.Reply) timeline.Item {
	item := timeline.Item{From: time.Duration(op.Call), To: reply.At, Records: names(op.Values)}
	if op.Outcome != check.Unknown && op.Return != check.NoReturn {
		item.To = time.Duration(op.Return)
	}
	node := cmp.Or(reply.Node, "a broker")
	item.Text = client + " " + describeRequest(op)
	switch {
	case op.Outcome == check.Unknown:
		item.Style = timeline.Unknown
		item.Text += ", and never learns the outcome"
	case op.Outcome == check.Failed:
		item.Style = timeline.Failed
		// The client may have moved on to the broker that the refusal names, so node is not the one that refused.
		item.Text += fmt.Sprintf(", and at %s this has definitely failed %s", timeline.Seconds(item.To), describeCode(op))
	case len(op.Records) > 0:
		item.Style = timeline.Read
		for _, r := range op.Records {
			item.Records = append(item.Records, r.Value.String())
		}
		offsets := timeline.Offsets(op.Records[0].Offset, op.Records[len(op.Records)-1].Offset+1)
		item.Text = fmt.Sprintf("%s reads %s at %s of %s from %s%s", client, timeline.RecordList(item.Records), offsets,
			op.Partition, node, describeMarks(op))
	default:
		item.Style = timeline.Succeeded
		if response := describeResponse(op); response != "" {
			item.Text += fmt.Sprintf(", and at %s %s %s", timeline.Seconds(item.To), node, response)
		} else if op.Kind == check.Produce && item.To > item.From {
			item.Text += ", which takes " + timeline.Length(item.To-item.From)
		}
	}
	return item
}

// describeCode says why there may be no code, because most requests that fail in a storm could not even be sent.
func describeCode(op *check.Op) string {
	if op.Code == 0 {
		return "without a recorded error code, as when no broker could be reached"
	}
	return "with " + errorName(op.Code)
}

func errorName(code int16) string {
	if known := kerr.TypedErrorForCode(code); known != nil && known.Code == code {
		return known.Message
	}
	return fmt.Sprint("error code ", code)
}

func describeRequest(op *check.Op) string {
	switch op.Kind {
	case check.Produce:
		text := fmt.Sprintf("sends %s to %s", timeline.RecordList(names(op.Values)), op.Partition)
		if op.Idempotent {
			text += " with idempotence"
		}
		if op.Attempts > 1 {
			text += fmt.Sprintf(", in %d attempts", op.Attempts)
		}
		return text
	case check.Fetch:
		return fmt.Sprintf("fetches %s from offset %d", op.Partition, op.Offset)
	case check.ListEnd:
		return fmt.Sprintf("asks where %s ends", op.Partition)
	case check.DeleteRecords:
		return fmt.Sprintf("deletes the records of %s below offset %d", op.Partition, op.Offset)
	case check.Commit:
		return fmt.Sprintf("commits offset %d of %s for the group %s", op.Offset, op.Partition, op.Group)
	case check.FetchCommitted:
		return fmt.Sprintf("asks for the committed offset of the group %s in %s", op.Group, op.Partition)
	case check.Join:
		return "joins the group " + op.Group
	case check.Sync:
		return "asks for its assignment in the group " + op.Group
	case check.Assign:
		return "assigns itself partitions"
	case check.InitProducer:
		return "asks for a producer id"
	case check.CreateTopic:
		return fmt.Sprintf("creates the topic %s with %d partitions", op.Topic, op.Partitions)
	case check.CreatePartitions:
		return fmt.Sprintf("grows the topic %s to %d partitions", op.Topic, op.Partitions)
	case check.DeleteTopic:
		return "deletes the topic " + op.Topic
	case check.DescribeTopic:
		return "asks about the topic " + op.Topic
	}
	return fmt.Sprintf("sends %s for %s", op.Kind, op.Topic)
}

// describeResponse returns "" for a produce, whose acknowledgement is an item of its own.
func describeResponse(op *check.Op) string {
	switch op.Kind {
	case check.Produce, check.Assign:
		return ""
	case check.Fetch:
		return "returns no record" + describeMarks(op)
	case check.ListEnd, check.FetchCommitted, check.ReadKey:
		return fmt.Sprint("answers ", op.Offset)
	case check.Join, check.Sync:
		return fmt.Sprint("answers with generation ", op.Generation)
	case check.InitProducer:
		return fmt.Sprintf("grants id %d with epoch %d", op.ProducerID, op.ProducerEpoch)
	case check.DescribeTopic:
		return fmt.Sprintf("reports %d partitions", op.Partitions)
	}
	return "confirms it"
}

func describeMarks(op *check.Op) string {
	if op.HighWatermark == check.NoMark {
		return ""
	}
	return fmt.Sprintf(" (log start %d, high watermark %d)", op.LogStart, op.HighWatermark)
}

// partitionOf returns the name of the lane of an operation's partition.
func partitionOf(op *check.Op) string { return fmt.Sprint(op.Partition) }
