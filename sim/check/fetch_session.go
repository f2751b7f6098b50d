package check

import (
	"cmp"
	"slices"

	"github.com/weirmq/weir/sim/spec"
)

// The violations of a FetchSessionHistory.
const (
	ChangeOmitted   ViolationKind = "ChangeOmitted"   // a response lacks a partition with an error or a new watermark
	SessionMismatch ViolationKind = "SessionMismatch" // a response does not fit the session's partitions or limits
	SessionEpoch    ViolationKind = "SessionEpoch"    // an invalid request was served, or a valid one refused
	Starved         ViolationKind = "Starved"         // a partition was placed behind one that had waited less
)

// The work of fetch sessions.
const (
	WorkIncrementalFetches = "incremental fetches"
	WorkPartitionsOmitted  = "unchanged partitions omitted"
	WorkSessionsRefused    = "invalid session fetches refused"
)

// FetchSessionHistory is what consumers with fetch sessions (KIP-227) saw. Their records are in History.Ops.
type FetchSessionHistory struct {
	Fetches []SessionFetch `json:"fetches"` // that got a response, in each client's order
	// Duplicates declares that the network repeated requests, which may have used up any session's epoch. Newer
	// histories say which, with SessionFetch.Repeated.
	Duplicates bool `json:"duplicates,omitempty"`
}

// SessionFetch is one Fetch. A client starts a new session after a valid request that failed or got no response.
type SessionFetch struct {
	Client int32 `json:"client"`
	Call   int64 `json:"call"`
	Return int64 `json:"return,omitempty"`
	Full   bool  `json:"full,omitempty"` // it starts a session
	// Invalid says why the request must be refused and change nothing; "" if it is valid.
	Invalid string `json:"invalid,omitempty"`
	// Repeated says that the network has repeated a request of its machine since the session began.
	Repeated bool `json:"repeated,omitempty"`
	// SameBroker says that the previous response came over the same connection, so the broker has the session.
	SameBroker bool            `json:"same_broker,omitempty"`
	MaxBytes   int             `json:"max_bytes"`
	Wanted     []SessionWanted `json:"wanted"` // the whole session, in the order in which partitions were added

	Code    int16           `json:"code,omitempty"`
	Results []SessionResult `json:"results,omitempty"`
}

// SessionWanted is a partition as its client has put it into a session.
type SessionWanted struct {
	Partition
	MaxBytes int  `json:"max_bytes"`
	Fails    bool `json:"fails,omitempty"` // its topic or leader epoch does not exist
}

// SessionResult is one partition of a response.
type SessionResult struct {
	Partition
	Code    int16      `json:"code,omitempty"`
	Marks   Watermarks `json:"marks"`
	Bytes   int        `json:"bytes,omitempty"`
	Batches int        `json:"batches,omitempty"`
}

// Watermarks are the offsets that a fetch reports for a partition.
type Watermarks struct {
	High       int64 `json:"high"`
	LastStable int64 `json:"last_stable"`
	LogStart   int64 `json:"log_start"`
}

// sessionView is a session as its broker must have it.
type sessionView struct {
	order    []Partition              // in which partitions are served
	reported map[Partition]Watermarks // of those whose last result was no error
}

func checkFetchSessions(h *History, v *Verdict) {
	told, sessions := toldOfPartitions(h), map[int32]*sessionView{}
	for i := range h.Features.Sessions.Fetches {
		f := &h.Features.Sessions.Fetches[i]
		switch {
		case f.Invalid != "" && f.Code == 0:
			v.add(SessionEpoch, Partition{}, nil, "client %d at %d: a fetch with %s was served", f.Client, f.Call, f.Invalid)
		case f.Invalid != "":
			v.Work.Add(WorkSessionsRefused, 1)
		case f.Code != 0 && (f.Full || f.SameBroker) && !f.Repeated && !h.Features.Sessions.Duplicates:
			v.add(SessionEpoch, Partition{}, nil, "client %d at %d: a valid fetch got code %d", f.Client, f.Call, f.Code)
		case f.Code == 0:
			if f.Full || sessions[f.Client] == nil {
				sessions[f.Client] = &sessionView{reported: map[Partition]Watermarks{}}
			} else {
				v.Work.Add(WorkIncrementalFetches, 1)
			}
			s := sessions[f.Client]
			s.update(f)
			s.checkOmitted(f, told, h.earliestEffect(f.Call, max(f.Call, f.Return)), v)
			s.checkResults(f, v)
		}
	}
}

func (f *SessionFetch) wanted(p Partition) int {
	return slices.IndexFunc(f.Wanted, func(w SessionWanted) bool { return w.Partition == p })
}

func (s *sessionView) update(f *SessionFetch) {
	var kept []Partition
	for _, p := range s.order {
		if f.wanted(p) >= 0 {
			kept = append(kept, p)
		} else {
			delete(s.reported, p)
		}
	}
	for _, w := range f.Wanted {
		if !slices.Contains(kept, w.Partition) {
			kept = append(kept, w.Partition)
		}
	}
	s.order = kept
}

// checkOmitted does not demand records: a broker omits those that exceed a limit or are still being loaded.
func (s *sessionView) checkOmitted(f *SessionFetch, told map[Partition]*spec.Partition, asked int64, v *Verdict) {
	for _, w := range f.Wanted {
		if slices.ContainsFunc(f.Results, func(r SessionResult) bool { return r.Partition == w.Partition }) {
			continue
		}
		v.Work.Add(WorkPartitionsOmitted, 1)
		marks, reported := s.reported[w.Partition]
		if !reported || w.Fails {
			v.add(ChangeOmitted, w.Partition, nil, "client %d at %d: omitted, although it is new or has or had an error",
				f.Client, f.Call)
			continue
		}
		// To omit a partition is to repeat its last marks.
		repeated := spec.Marks{Start: marks.LogStart, Stable: spec.None, End: marks.High}
		if stale := cmp.Or(told[w.Partition], &spec.Partition{}).Fresh(asked, repeated); stale != nil {
			v.add(ChangeOmitted, w.Partition, nil, "client %d at %d: omitted: %v", f.Client, f.Call, stale)
		}
	}
}

// checkResults also requires that a partition with records moves to the end of the order. The first partition that has
// records gets a batch whatever the limits, so none starves.
func (s *sessionView) checkResults(f *SessionFetch, v *Verdict) {
	order, previous, bytes := slices.Clone(s.order), -1, 0
	for _, r := range f.Results {
		report := func(kind ViolationKind, what string) {
			v.add(kind, r.Partition, nil, "client %d at %d: %s: %+v", f.Client, f.Call, what, r)
		}
		at := slices.Index(order, r.Partition)
		if at < 0 {
			report(SessionMismatch, "the partition is not in the session")
			continue
		}
		w, first := f.Wanted[f.wanted(r.Partition)], bytes == 0 && r.Batches == 1
		marks, reported := s.reported[r.Partition]
		bytes += r.Bytes
		switch {
		case at <= previous:
			report(Starved, "it follows "+order[previous].String())
		case w.Fails && r.Code == 0:
			report(SessionMismatch, "its topic or leader epoch does not exist")
		case r.Bytes > 0 && !first && (r.Bytes > w.MaxBytes || bytes > f.MaxBytes):
			report(SessionMismatch, "its records exceed a limit")
		case r.Bytes == 0 && r.Code == 0 && reported && marks == r.Marks:
			report(SessionMismatch, "nothing has changed")
		}
		previous, s.reported[r.Partition] = at, r.Marks
		if r.Code != 0 {
			delete(s.reported, r.Partition)
		}
		if r.Bytes > 0 {
			s.order = append(slices.DeleteFunc(s.order, func(p Partition) bool { return p == r.Partition }), r.Partition)
		}
	}
}

// toldOfPartitions returns what the operations of a history have shown of each partition.
func toldOfPartitions(h *History) map[Partition]*spec.Partition {
	var answered []int
	for i := range h.Ops {
		if h.Ops[i].Outcome == OK && h.Ops[i].Kind.nature() == ofLog {
			answered = append(answered, i)
		}
	}
	sortBy(answered, func(i *int) int64 { return h.Ops[*i].Return })
	x := &index{h: h, marked: true}
	told := map[Partition]*spec.Partition{}
	for _, i := range answered {
		p := h.Ops[i].Partition
		told[p] = cmp.Or(told[p], &spec.Partition{})
		x.tell(told[p], i)
	}
	return told
}

func fetchSessionFalsifications() []Falsification {
	return []Falsification{
		{"a session omits a changed partition", ChangeOmitted, changeFullFetch(func(f *SessionFetch) {
			f.Results = f.Results[1:]
		})},
		{"a session returns a forgotten partition", SessionMismatch, changeFullFetch(func(f *SessionFetch) {
			f.Wanted = f.Wanted[1:]
		})},
		{"a session serves a wrong epoch", SessionEpoch, changeFullFetch(func(f *SessionFetch) {
			f.Invalid = "a wrong epoch"
		})},
		{"a session serves partitions out of turn", Starved, changeFullFetch(func(f *SessionFetch) {
			slices.Reverse(f.Results)
		})},
	}
}

// changeFullFetch changes the first full fetch of several partitions.
func changeFullFetch(change func(*SessionFetch)) func(*History) bool {
	return func(h *History) bool {
		if h.Features.Sessions == nil {
			return false
		}
		fetches := h.Features.Sessions.Fetches
		i := slices.IndexFunc(fetches, func(f SessionFetch) bool { return f.Full && len(f.Results) > 1 })
		if i >= 0 {
			change(&fetches[i])
		}
		return i >= 0
	}
}
