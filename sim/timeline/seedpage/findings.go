package seedpage

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/timeline"
	"github.com/weirmq/weir/sim/timeline/recording"
)

// findings tell the fate of the failure's record. They include what did not happen to it, which no step can show.
// Without a record, the checker's own words say most.
func (d *drawing) findings(s *subject, message string) []string {
	if s.record == 0 {
		return []string{"In the checker's words: " + message}
	}
	t := d.trace(s.record)
	sentences := []string{d.describeAck(s.record, t), d.describeDurability(s.record, t)}
	if seal, ok := d.sealWithout(t); ok {
		sentences = append(sentences, fmt.Sprintf("But its leader epoch was sealed at %s without it: the next leader "+
			"writes from offset %d on.", timeline.Seconds(seal.At), seal.End))
	}
	if t.upload == nil {
		sentences = append(sentences, "No broker uploaded it.")
	} else {
		sentences = append(sentences, fmt.Sprintf("A broker put it into an object at %s.", timeline.Seconds(t.upload.At)))
	}
	sentences = append(sentences, d.describeFinalLog(s.record, t))
	return []string{strings.TrimSpace(strings.Join(sentences, " "))}
}

// sealWithout returns the seal of the leader epoch in which a record was written, if that leaves the record out.
func (d *drawing) sealWithout(t *trace) (_ recording.Seal, ok bool) {
	if t.write == nil || t.ack == nil || t.place == nil {
		return recording.Seal{}, false
	}
	seal, isSealed := d.kept.SealOf(t.place.Partition.String(), t.write.Node, t.write.At)
	return seal, isSealed && seal.End <= t.place.Offset
}

func (d *drawing) describeAck(v check.Value, t *trace) string {
	if t.ack != nil {
		text := fmt.Sprintf("Record %s was acknowledged by %s at %s", v, cmp.Or(t.ack.Node, "a broker"),
			timeline.Seconds(t.ack.At))
		if t.ack.Offset >= 0 {
			text += fmt.Sprintf(", at offset %d of %s", t.place.Offset, t.place.Partition)
		}
		return text + "."
	}
	for i := range d.history.Ops {
		if op := &d.history.Ops[i]; op.Outcome == check.Failed && slices.Contains(op.Values, v) {
			return fmt.Sprintf("The producer of record %s was told at %s that its write had definitely failed.", v,
				timeline.Seconds(time.Duration(op.Return)))
		}
	}
	return fmt.Sprintf("The failure concerns record %s.", v)
}

// describeDurability also asks the history, which knows of the unsynced writes that a crash has kept.
func (d *drawing) describeDurability(v check.Value, t *trace) string {
	if t.write != nil {
		return fmt.Sprintf("The record became durable in the WAL of %s at %s.", cmp.Or(t.write.Node, "a broker"),
			timeline.Seconds(t.write.At))
	}
	for _, durable := range d.history.DurableAt {
		if durable.Value == v && (t.upload == nil || time.Duration(durable.At) < t.upload.At) {
			return fmt.Sprintf("The record was on durable storage from %s.", timeline.Seconds(time.Duration(durable.At)))
		}
	}
	return "No sync or PUT had made it durable in any WAL."
}

// describeFinalLog returns "" if the run ended before the record's log was read back.
func (d *drawing) describeFinalLog(v check.Value, t *trace) string {
	var places []string
	isLogKnown := false
	for i := range d.history.Logs {
		log := &d.history.Logs[i]
		isLogKnown = isLogKnown || t.place != nil && t.place.Partition == log.Partition && t.place.Offset >= log.Start
		for j, value := range log.Values {
			if value == v {
				places = append(places, fmt.Sprintf("at offset %d of %s", log.Start+int64(j), log.Partition))
			}
		}
	}
	switch {
	case len(places) > 0:
		return "The final log has it " + timeline.List(places) + "."
	case isLogKnown:
		return "The final log does not have it."
	}
	return ""
}
