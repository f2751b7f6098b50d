package main

import (
	"testing"
	"time"

	"github.com/weirmq/weir/jepsen/clients/internal/kafkaapp"
)

// logOf leaves offsets free between the records, as transaction markers do.
func logOf(sequences ...int) (log []kafkaapp.Stored) {
	for i, sequence := range sequences {
		log = append(log, kafkaapp.Stored{Sequence: sequence, Offset: int64(2 * i)})
	}
	return log
}

func TestTheAuditFindsEachFaultOfAWrite(t *testing.T) {
	outcomes := []outcome{acknowledged, acknowledged, acknowledged}
	for name, c := range map[string]struct {
		outcomes []outcome
		log      []kafkaapp.Stored
		want     writeFaults
	}{
		"clean":          {outcomes, logOf(0, 1, 2), writeFaults{}},
		"lost":           {outcomes, logOf(1), writeFaults{Lost: 2}},
		"repeated batch": {outcomes, logOf(0, 1, 0, 1, 2), writeFaults{Duplicated: 2}},
		"overtaken":      {outcomes, logOf(2, 0, 1), writeFaults{Reordered: 2}},
		"no promise":     {[]outcome{failed, failed, pending}, logOf(1), writeFaults{Failed: 2, Pending: 1}},
	} {
		var got writeFaults
		got.add(c.outcomes, c.log)
		if got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestTheAuditFindsEachFaultOfARead(t *testing.T) {
	log := logOf(0, 1, 1, 2) // the producer's duplicate is no fault of a reader
	for name, c := range map[string]struct {
		delivered []kafkaapp.Stored
		want      readFaults
	}{
		"clean":        {log, readFaults{}},
		"behind":       {log[:2], readFaults{}},
		"late start":   {log[2:], readFaults{Skipped: 2}},
		"out of order": {[]kafkaapp.Stored{log[0], log[2], log[1]}, readFaults{Skipped: 1}},
		"rewound":      {[]kafkaapp.Stored{log[0], log[1], log[0], log[1], log[2]}, readFaults{Reread: 2}},
		"overwritten":  {logOf(0, 7), readFaults{Phantom: 1}},
	} {
		var got readFaults
		got.add(c.delivered, log)
		if got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestAGapIsTheLongestPauseAfterTheEvent(t *testing.T) {
	w := window{event: time.Unix(100, 0), ready: time.Unix(103, 0), end: time.Unix(140, 0)}
	for want, seconds := range map[string][]int64{
		"30.0":    {1, 99, 130, 139},
		"34.0":    {99, 104, 138, 200},
		"over 40": {99},
		"over 35": {99, 104, 105},
	} {
		var h history
		for sequence, second := range seconds {
			h.issued = append(h.issued, time.Unix(second, 0))
			h.acks.note(sequence, time.Unix(second, 0))
			h.acks.note(sequence, time.Unix(second+10, 0)) // a repetition is no progress
		}
		var got gap
		got.add(&h, h.acks, w)
		if got.String() != want {
			t.Errorf("progress at %v: got %s, want %s", seconds, got, want)
		}
	}
}
