package seedpage

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/timeline"
	"github.com/weirmq/weir/sim/timeline/recording"
	"github.com/weirmq/weir/sim/workload"
)

// drawing is the chart of a run under construction.
type drawing struct {
	result  *workload.Result
	history *check.History
	kept    *recording.Seed
	chart   *timeline.Chart

	logs   map[string][]check.Record // what is known to have been at each partition's offsets, ascending
	traces map[check.Value]*trace
	// opItems is where each operation of the history is in its client's lane.
	opItems []itemRef
}

type itemRef struct {
	lane  *timeline.Lane
	index int
}

// trace is the first of each thing that has happened to a record. A nil field has not happened.
type trace struct {
	write, upload *recording.Write
	ack           *recording.Ack
	place         *recording.Place
}

func newDrawing(r *workload.Result) *drawing {
	d := &drawing{
		result: r, history: cmp.Or(r.History, &check.History{}), kept: cmp.Or(r.Recording, &recording.Seed{}),
		chart:  &timeline.Chart{Clock: "simulated time", Whole: timeline.Period{To: max(r.Virtual, r.At.Sub(0))}},
		logs:   map[string][]check.Record{},
		traces: map[check.Value]*trace{},
	}
	d.traceRecords()
	return d
}

func (d *drawing) trace(v check.Value) *trace {
	if d.traces[v] == nil {
		d.traces[v] = &trace{}
	}
	return d.traces[v]
}

func (d *drawing) traceRecords() {
	for i := range d.kept.Writes {
		w := &d.kept.Writes[i]
		for _, v := range w.Values {
			if t := d.trace(v); w.IsWAL {
				t.write = cmp.Or(t.write, w)
			} else {
				t.upload = cmp.Or(t.upload, w)
			}
		}
	}
	for i := range d.kept.Acks {
		ack := &d.kept.Acks[i]
		for j, v := range ack.Values {
			d.trace(v).ack = cmp.Or(d.trace(v).ack, ack)
			if ack.Offset >= 0 {
				d.place(v, recording.Place{Partition: ack.Partition, Offset: ack.Offset + int64(j)})
			}
		}
	}
	byOffset := func(a, b recording.Place) int {
		return cmp.Or(cmp.Compare(a.Offset, b.Offset), strings.Compare(a.Partition.String(), b.Partition.String()))
	}
	for _, place := range slices.SortedFunc(maps.Keys(d.kept.Places), byOffset) {
		d.place(d.kept.Places[place], place)
	}
	for name, log := range d.logs {
		slices.SortStableFunc(log, func(a, b check.Record) int { return cmp.Compare(a.Offset, b.Offset) })
		d.logs[name] = slices.Compact(log)
	}
}

func (d *drawing) place(v check.Value, p recording.Place) {
	d.trace(v).place = cmp.Or(d.trace(v).place, &p)
	name := p.Partition.String()
	d.logs[name] = append(d.logs[name], check.Record{Offset: p.Offset, Value: v})
}

// valuesAt returns the records from the offset first up to end.
func (d *drawing) valuesAt(partition string, first, end int64) (values []check.Value) {
	log := d.logs[partition]
	i, _ := slices.BinarySearchFunc(log, first, func(r check.Record, at int64) int { return cmp.Compare(r.Offset, at) })
	for ; i < len(log) && log[i].Offset < end; i++ {
		values = append(values, log[i].Value)
	}
	return values
}

func names(values []check.Value) (list []string) {
	for _, v := range values {
		list = append(list, v.String())
	}
	return list
}

// drawRecords draws every lane but those of the faults.
func (d *drawing) drawRecords() {
	d.kept.Draw(d.chart, func(partition string, first, end int64) []string {
		return names(d.valuesAt(partition, first, end))
	})
	d.drawAcks()
	d.drawOperations()
	d.drawNotes()
	d.drawStorage()
	d.drawPending()
}

func (d *drawing) drawAcks() {
	for _, ack := range d.kept.Acks {
		records := names(ack.Values)
		name := ack.Partition.String()
		text := fmt.Sprintf("%s acknowledges %s", cmp.Or(ack.Node, "a broker"), timeline.RecordList(records))
		if ack.Offset < 0 {
			name = ack.Partition.Topic // the client of a queue knows no partition
			text += " of " + name
		} else {
			text += fmt.Sprintf(" at %s of %s", timeline.Offsets(ack.Offset, ack.Offset+int64(len(records))), name)
		}
		lane := d.chart.Lane(timeline.Partitions, name)
		lane.IsMinor = true
		lane.Add(timeline.Item{From: ack.At, Style: timeline.Ack, Text: text, Records: records})
	}
}

func (d *drawing) drawNotes() {
	for _, note := range d.kept.Notes {
		name := note.Source + " clients"
		if id, isOne := strings.CutPrefix(note.Source, "sim-"); isOne {
			name = "client " + id
		}
		lane := d.chart.Lane(timeline.Clients, name)
		if len(lane.Items) == 0 {
			lane.IsMinor = true
		}
		item := timeline.Item{From: note.At, Style: timeline.Note, Text: name + ": " + note.Text, Records: note.Records}
		if note.IsInvolved {
			item.Role = timeline.Context
		}
		lane.Add(item)
	}
}

func (d *drawing) drawStorage() {
	held := map[string][]string{} // by key
	for _, w := range d.kept.Writes {
		records := names(w.Values)
		held[w.Key] = records
		item := timeline.Item{From: w.At, Style: timeline.Write, Records: records}
		node := cmp.Or(w.Node, "a broker")
		list := timeline.RecordList(records)
		lane := d.chart.Lane(timeline.Store, "objects")
		if w.IsWAL && w.Node != "" {
			lane = recording.WALLane(d.chart, w.Node)
		}
		switch {
		case !w.IsWAL:
			item.Style = timeline.Upload
			item.Text = fmt.Sprintf("%s uploads object %s, with %s", node, objectName(w.Key), list)
		case w.Key != "":
			item.Text = fmt.Sprintf("%s makes %s durable in an object of its WAL", node, list)
		default:
			item.Text = fmt.Sprintf("%s makes %s durable in a WAL on disk", node, list)
		}
		lane.Add(item)
	}
	for _, deleted := range d.kept.Deletes {
		if records := held[deleted.Key]; len(records) > 0 {
			text := fmt.Sprintf("the store deletes object %s, with %s", objectName(deleted.Key), timeline.RecordList(records))
			item := timeline.Item{From: deleted.At, Style: timeline.Delete, Text: text, Records: records}
			d.chart.Lane(timeline.Store, "deletions").Add(item)
		}
	}
}

// objectName returns the key of a data object as the metadata names it, and any other key as it is.
func objectName(key string) string {
	var broker, epoch, sequence uint64
	parts := strings.SplitN(key, "/", 3) // a hash and the cluster come first
	if _, err := fmt.Sscanf(parts[len(parts)-1], "%d/%d/%x", &broker, &epoch, &sequence); err != nil {
		return key
	}
	return fmt.Sprintf("%d/%d/%d", broker, epoch, sequence)
}

// drawPending counts a record from its write to a WAL until the metadata has its object.
func (d *drawing) drawPending() {
	changes := map[string][]timeline.Point{} // by node
	for _, t := range d.traces {
		if t.write == nil || t.write.Node == "" {
			continue
		}
		until, isSettled := d.settledAt(t)
		if !isSettled && t.place == nil { // recovery may have dropped it, or a queue's client has deleted it
			continue
		}
		node := t.write.Node
		changes[node] = append(changes[node], timeline.Point{At: t.write.At, Value: 1})
		if isSettled {
			changes[node] = append(changes[node], timeline.Point{At: until, Value: -1})
		}
	}
	for _, node := range slices.Sorted(maps.Keys(changes)) {
		recording.DrawPending(recording.WALLane(d.chart, node), changes[node])
	}
}

// settledAt falls back on the upload for a record whose offset is not known.
func (d *drawing) settledAt(t *trace) (at time.Duration, ok bool) {
	if t.place != nil {
		return d.kept.SettledAt(t.place.Partition.String(), t.place.Offset, t.write.At)
	}
	if t.upload != nil {
		return max(t.upload.At, t.write.At), true
	}
	return 0, false
}
