package check

import "testing"

// sessionHistory has a session on two partitions with one record each. The first response has room for one record.
func sessionHistory() *History {
	p0, p1, marks := Partition{"t", 0}, Partition{"t", 1}, Watermarks{High: 1, LastStable: 1}
	fetch := func(call int64, results ...SessionResult) SessionFetch {
		return SessionFetch{Call: call, Full: call == 10, SameBroker: true, MaxBytes: 1, Results: results,
			Wanted: []SessionWanted{{Partition: p0, MaxBytes: 100}, {Partition: p1, MaxBytes: 100}}}
	}
	served := func(p Partition) SessionResult {
		return SessionResult{Partition: p, Marks: marks, Bytes: 70, Batches: 1}
	}
	return &History{
		Ops: []Op{
			{Kind: Produce, Outcome: OK, Call: 1, Return: 2, Partition: p0, Values: []Value{1}},
			{Kind: Produce, Outcome: OK, Call: 3, Return: 4, Partition: p1, Values: []Value{2}},
		},
		Logs: []Log{{Partition: p0, Values: []Value{1}}, {Partition: p1, Values: []Value{2}}},
		Features: Features{Sessions: &FetchSessionHistory{Fetches: []SessionFetch{
			fetch(10, served(p0), SessionResult{Partition: p1, Marks: marks}), fetch(20, served(p1)), fetch(30),
		}}},
	}
}

func TestFetchSessions(t *testing.T) {
	produce := func(h *History, acknowledged int64) {
		h.Ops = append(h.Ops, Op{Kind: Produce, Outcome: OK, Call: 25, Return: acknowledged, Partition: Partition{"t", 0},
			Offset: 1, Values: []Value{3}})
		h.Logs[0].Values = append(h.Logs[0].Values, 3)
	}
	type fetches = []SessionFetch
	for name, tc := range map[string]struct {
		change func(*History, fetches)
		want   ViolationKind
	}{
		"acknowledged before":   {func(h *History, _ fetches) { produce(h, 29) }, ChangeOmitted},
		"acknowledged during":   {func(h *History, _ fetches) { produce(h, 31) }, ""},
		"old marks":             {func(h *History, _ fetches) { produce(h, 29); h.OldMarks = true }, ""},
		"omitted after error":   {func(_ *History, f fetches) { f[1].Results[0].Code = 6 }, ChangeOmitted},
		"error omitted":         {func(_ *History, f fetches) { f[2].Wanted[0].Fails = true }, ChangeOmitted},
		"added again":           {func(_ *History, f fetches) { f[1].Wanted = f[1].Wanted[1:] }, ChangeOmitted},
		"forgotten":             {func(_ *History, f fetches) { f[1].Wanted, f[2].Wanted = nil, nil }, SessionMismatch},
		"unchanged":             {func(_ *History, f fetches) { f[2].Results = f[0].Results[1:] }, SessionMismatch},
		"two batches too large": {func(_ *History, f fetches) { f[1].Results[0].Batches = 2 }, SessionMismatch},
		"not rotated": {func(_ *History, f fetches) {
			f[1].Results, f[1].MaxBytes = []SessionResult{f[0].Results[0], f[1].Results[0]}, 200
		}, Starved},
		"session lost":         {func(_ *History, f fetches) { f[2].Code = 70 }, SessionEpoch},
		"lost after a restart": {func(_ *History, f fetches) { f[2].Code, f[2].SameBroker = 70, false }, ""},
		"invalid and refused":  {func(_ *History, f fetches) { f[2].Code, f[2].Invalid = 71, "a used epoch" }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			h := sessionHistory()
			tc.change(h, h.Features.Sessions.Fetches)
			requireFinds(t, tc.want, Judge(h, Counts{}))
		})
	}
}

func TestFetchSessionFalsifications(t *testing.T) {
	requireFalsifiable(t, sessionHistory(), fetchSessionFalsifications())
}

func TestChurnFalsifications(t *testing.T) {
	topic, added := Partition{Topic: "t"}, Partition{"t", 1}
	requireFalsifiable(t, &History{
		Ops: []Op{
			{Kind: CreateTopic, Outcome: OK, Call: 1, Return: 2, Partition: topic, Partitions: 1},
			{Kind: CreatePartitions, Outcome: OK, Call: 3, Return: 4, Partition: topic, Partitions: 2},
			{Kind: InitProducer, Outcome: OK, Call: 5, Return: 6, ProducerID: 7},
			{Kind: Produce, Outcome: OK, Call: 7, Return: 8, Partition: added, Values: []Value{1}, Idempotent: true},
		},
		Logs: []Log{{Partition: topic}, {Partition: added, Values: []Value{1}}},
	}, churnFalsifications())
}
