package workload

import (
	"encoding/binary"
	"hash/crc32"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/fsck"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/sim/check"
)

// TestASlotIsDamagedOnlyBesideAWholeOne: a slot that a crash tore is a copy of nothing, so the other is the only one.
func TestASlotIsDamagedOnlyBesideAWholeOne(t *testing.T) {
	ring := make([]byte, 4*slotBytes)
	copy(ring, "WEIRWALS")
	binary.LittleEndian.PutUint32(ring[slotBytes-4:], crc32.Checksum(ring[:slotBytes-4],
		crc32.MakeTable(crc32.Castagnoli)))
	require.True(t, wholeSlot(ring))
	ring[24] = 7 // the first sector of the next one
	require.False(t, wholeSlot(ring))
	require.False(t, wholeSlot(make([]byte, 4*slotBytes)))
	require.False(t, wholeSlot(nil))
}

// TestDamageExcusesWhatItHit: an error is explained by a finding about the same offsets of the same partition.
func TestDamageExcusesWhatItHit(t *testing.T) {
	span := func(partition int32, from, to int64) *fsck.Span {
		return &fsck.Span{Topic: topicName, Partition: partition, From: from, To: to}
	}
	checkpoint := []fsck.Finding{{Kind: fsck.BadObject, Span: span(1, 8, 8)}}
	for name, c := range map[string]struct {
		look fsck.Report
		want bool
	}{
		"nothing found":            {fsck.Report{}, false},
		"its offsets":              {fsck.Report{Findings: []fsck.Finding{{Span: span(1, 8, 12)}}}, true},
		"to an end nobody knows":   {fsck.Report{Findings: []fsck.Finding{{Span: span(1, 8, -1)}}}, true},
		"the state it begins with": {fsck.Report{Findings: []fsck.Finding{{Span: span(1, 10, 10)}}}, true},
		"other offsets":            {fsck.Report{Findings: []fsck.Finding{{Span: span(1, 30, 40)}}}, false},
		"another partition":        {fsck.Report{Findings: []fsck.Finding{{Span: span(2, 8, 12)}}}, false},
		"an object with it": {fsck.Report{Findings: []fsck.Finding{
			{Spans: []fsck.Span{*span(2, 0, 30), *span(1, 0, 12)}}}}, true},
		"an object with other offsets of it": {fsck.Report{Findings: []fsck.Finding{
			{What: "it holds topic orders partition 1 offsets 0 to 9 and 2 more", Spans: []fsck.Span{*span(1, 0, 9)}}}}, false},
		"an object with another": {fsck.Report{Findings: []fsck.Finding{
			{Spans: []fsck.Span{*span(12, 0, 30)}}}}, false},
		"a state that its end is made of": {fsck.Report{Findings: checkpoint,
			Streams: []fsck.Stream{{Topic: topicName, Partition: 1, End: 10}}}, true},
		"a state below records that are there": {fsck.Report{Findings: checkpoint,
			Streams: []fsck.Stream{{Topic: topicName, Partition: 1, End: 20}}}, false},
		"a state that weir got wrong": {fsck.Report{Findings: []fsck.Finding{{Kind: fsck.Checkpoint, Span: span(1, 8, 8)}},
			Streams: []fsck.Stream{{Topic: topicName, Partition: 1, End: 10}}}, false},
		"a hole of it": {fsck.Report{Streams: []fsck.Stream{
			{Topic: topicName, Partition: 1, Holes: []fsck.Span{*span(1, 10, 11)}}}}, true},
	} {
		t.Run(name, func(t *testing.T) {
			got := explains(&c.look, check.Partition{Topic: topicName, Index: 1}, check.Span{From: 10, To: 20})
			require.Equal(t, c.want, got)
		})
	}
}

func TestFsckHasNoSayOnlyWhereRecordsAndMetadataAreDamaged(t *testing.T) {
	meta := fault.Step{Target: "weir:meta", Kind: fault.BitRot}
	ring := fault.Step{Target: "weir:wal", Kind: fault.BitRot}
	both := &run{faults: fault.Plan{meta, ring}}
	require.True(t, both.blinded(&fsck.Report{}))
	require.False(t, both.blinded(&fsck.Report{Streams: make([]fsck.Stream, 1)}), "it could read the metadata")
	require.False(t, (&run{faults: fault.Plan{meta}}).blinded(&fsck.Report{}))
	require.False(t, (&run{faults: fault.Plan{ring}}).blinded(&fsck.Report{}))
}

// TestARefusalNamesWhatIsDamaged: not anything else that could be.
func TestARefusalNamesWhatIsDamaged(t *testing.T) {
	r := &run{}
	r.extent.objects = []string{"12ab/x"}
	r.faults = fault.Plan{{Target: "weir:meta", Kind: fault.BitRot}, {Target: "weir:wal", Kind: fault.ReadError}}
	for refusal, want := range map[string]bool{
		"controller: replay the log on volume meta: log is corrupt":          true,
		"stream: object 12ab/x is corrupt at byte 7":                         true,
		"wal: file is missing: ring-7":                                       false, // what hit it is within the promise
		"the store is out of reach: check the object store: write an object": false,
	} {
		require.Equal(t, want, r.names(refusal), refusal)
	}
}

// TestAnErrorThatPassesIsNoDamage: another node serves the partition, or the one that answered has lost its log and
// ends when it has uploaded what that held.
func TestAnErrorThatPassesIsNoDamage(t *testing.T) {
	for _, c := range []struct {
		lead   []string
		ending string
		code   int16
		want   bool
	}{
		{nil, "", codeStorage, false},
		{nil, "a:9092", codeStorage, true},
		{nil, "b:9092", codeStorage, false},
		{nil, "", codeNotLeader, false}, // there is no other
		{[]string{"a:9092"}, "", codeNotLeader, true},
		{[]string{"a:9092"}, "", codeStorage, false},
	} {
		a := &actor{c: &Crowd{lead: c.lead, ending: func(addr string) bool { return addr == c.ending }}}
		a.wire.line = &line{addr: "a:9092"}
		require.Equal(t, c.want, a.passes(c.code), "%+v", c)
	}
}
