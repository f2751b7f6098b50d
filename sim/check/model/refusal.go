package model

// The rules of the model refusal, by index.
const (
	refusalStoreFences = iota
	refusalReadWait
	refusalNewLeader
	refusalOthersHeard
	refusalRefusedAgain
	refusalReadLease
	refusalSentAfter
	refusalCheckAfter
	refusalClock
)

// The steps of the model refusal, by index.
const (
	refusalTick = iota
	refusalSend
	refusalGrant
	refusalElect
	refusalFence
	refusalTombstone
	refusalSuccessorAck
	refusalPut
	refusalAck
	refusalFetch
	refusalCheck
	refusalAnswer
	refusalClosePort
	refusalCutLeader
	refusalHealLeader
	refusalDial
	refusalHearOthers
)

// The lengths of the read lease and of the whole lease, in ticks.
const (
	refusalReadTicks  = 2
	refusalLeaseTicks = 5
)

// How far the takeover has got.
const (
	takeoverNone = iota
	takeoverFenced
	takeoverRecovered
	takeoverWritten // the successor has acknowledged a record
)

// How much evidence the leader has against the broker.
const (
	evidenceNone = iota
	evidenceRefused
	evidenceOthersHeard
	evidenceRefusedAgain
)

// The course of the one cut that isolates the leader.
const (
	cutAhead = iota
	cutLasts
	cutHealed
)

// refusalState counts each age up to the length of the lease, and no further.
type refusalState struct {
	takeover int8
	granted  int8 // the age of the leader's last grant, or of its term
	sent     int8 // the age of the granted heartbeat, by the broker's clock
	beat     int8 // that of the heartbeat under way; -1 if there is none

	closed   bool // the broker's own port refuses
	cut      int8
	evidence int8

	put     bool // a PUT has succeeded, and its record is not acknowledged yet
	pastEnd bool // that PUT lies behind the recovered end

	fetching  bool
	outdated  bool // the successor had acknowledged a record before the fetch arrived
	beatAfter bool // the heartbeat under way was sent after the fetch arrived
	confirmed bool // the broker has what it takes to answer the fetch
	checked   bool // a check of the store has found no tombstone, at any time

	lost, stale, wronged bool
}

func refusal() *Model[refusalState] {
	return &Model[refusalState]{
		Name: "refusal",
		About: "A live broker on an object WAL whose port may begin to refuse connections at any time. It goes on with " +
			"its PUTs and fetches while the controller leader fences it within its lease, and a successor recovers " +
			"the WAL and acknowledges a record. The leader may change at any time, and may be cut off once, which " +
			"makes every port seem to refuse. Left out: the time for which a port must refuse, the quorum round and " +
			"the terms, which the model lease has, and the walk of the WAL, which the model objectwal has.",
		Rules: refusalRules(),
		Acts: []string{"tick", "send heartbeat", "grant", "elect", "fence", "put tombstone", "successor acks", "put",
			"ack", "fetch arrives", "check store", "answer fetch", "port closes", "leader is cut off", "cut heals",
			"dial", "grant to the other brokers"},
		Start:  refusalState{beat: -1},
		Next:   refusalNext,
		Broken: refusalBroken,
		Goals: []Goal[refusalState]{
			{"the successor has acknowledged while the lease is held", func(s refusalState) bool {
				return s.takeover == takeoverWritten && s.sent < refusalLeaseTicks
			}},
			{"a fetch is confirmed after the read lease", func(s refusalState) bool {
				return s.confirmed && s.sent >= refusalReadTicks
			}},
		},
		Cases: refusalCases(),
	}
}

func refusalRules() []Rule {
	return []Rule{
		refusalStoreFences: {Number: "120", Name: "store-fences",
			Says: "the leader fences early only if a tombstone makes every later PUT of that broker fail"},
		refusalReadWait: {Number: "120", Name: "read-lease-waited",
			Says: "the leader fences a read lease after its last grant at the soonest"},
		refusalNewLeader: {Number: "120", Name: "new-leader-waits",
			Says: "a new leader counts the start of its term as a grant"},
		refusalOthersHeard: {Number: "120", Name: "others-heard",
			Says: "after the first refusal, the leader must grant a heartbeat of every other broker"},
		refusalRefusedAgain: {Number: "120", Name: "refused-again",
			Says: "the port must refuse again after those grants"},
		refusalReadLease: {Number: "28", Name: "read-lease",
			Says: "a fetch that arrives after the read lease needs a confirmation, although the lease is held"},
		refusalSentAfter: {Number: "28", Name: "sent-after",
			Says: "a grant confirms a fetch only if its heartbeat was sent after that had arrived"},
		refusalCheckAfter: {Number: "28", Name: "checked-after",
			Says: "a check of the store confirms a fetch only if it began after that had arrived"},
		refusalClock: {Number: "6", Name: "clock-runs", Assumed: true, Says: "the broker's clock never stands still"},
	}
}

func refusalCases() []Case {
	stale := func(rule string, steps int, why string) Case {
		return Case{Off: []string{rule}, Broken: "FetchFresh", Steps: steps, Why: why}
	}
	return []Case{
		{Off: []string{"store-fences"}, Broken: "AckedDurable", Steps: 10,
			Why: "a PUT succeeds behind the recovered end, and the lease no longer stops its acknowledgement"},
		{Off: []string{"others-heard"}, Broken: "OnlyRefusingFenced", Steps: 6,
			Why: "a leader that is cut off takes its own failed dials for the death of a broker"},
		{Off: []string{"refused-again"}, Broken: "OnlyRefusingFenced", Steps: 7,
			Why: "a leader that is back from a cut acts on a refusal from within that cut"},
		stale("read-lease-waited", 9, "the successor writes while the broker still trusts its read lease"),
		stale("new-leader-waits", 10, "a new leader knows nothing of the read lease that its predecessor has granted"),
		stale("read-lease", 11, "the broker trusts its whole lease, which the leader has not waited for"),
		stale("sent-after", 13, "the answer to a heartbeat from before the fence arrives late"),
		stale("checked-after", 12, "the store had no tombstone when the broker last looked"),
		stale("clock-runs", 11, "the broker is paused, and its read lease with it; no acknowledged record is lost"),
	}
}

func refusalBroken(s refusalState) string {
	switch {
	case s.lost:
		return "AckedDurable"
	case s.stale:
		return "FetchFresh"
	case s.wronged:
		return "OnlyRefusingFenced"
	}
	return ""
}
