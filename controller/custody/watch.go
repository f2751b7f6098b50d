package custody

import (
	"cmp"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/invariant"
)

// Trouble is a reason for a broker to give way (rules 54 and 90).
type Trouble uint8

const (
	// VolumeStalled lasts while one write to the WAL's volume does not finish.
	VolumeStalled Trouble = iota
	// PutStalled lasts while one write to an object WAL does not finish, or its separate store does not respond.
	PutStalled
	// StoreLost lasts while the data store does not respond.
	StoreLost
	// Unreachable lasts while no message arrives from another node. Connected peers ping every second.
	Unreachable
)

// Test is what a witness, a successor that is asked for evidence, must do to say yes.
type Test uint8

const (
	// TestWAL checks that the witness's own WAL is not stalled.
	TestWAL Test = iota
	// TestWALStore also writes to the store of the witness's WAL.
	TestWALStore
	// TestDataStore also writes to the data store.
	TestDataStore
	// TestDialBack tries to call the broker that asks.
	TestDialBack
)

// Limits are the terms on which a broker gives way for one kind of trouble.
type Limits struct {
	// AskAfter is how long the trouble lasts before the broker asks a witness.
	AskAfter time.Duration
	// ConfirmFor is how long witnesses must say yes. One yes is not enough: when a shared outage ends, some broker
	// recovers first, and the rest would give way.
	ConfirmFor time.Duration
	// Tolerate is how long the trouble may last in any case.
	Tolerate time.Duration

	test  Test
	least Reach // of a successor
	// polls asks all successors in turn instead of staying with one, so that a single broker that cannot dial out does
	// not make this one look unreachable. A witness that does not respond then proves nothing.
	polls bool
}

var limits = [...]Limits{
	// A broker with a stalled volume acknowledges nothing, so it gives way even to one that cannot attach the volume.
	// With its lease, it would still be given new partitions, and the moves of its old ones would never end.
	VolumeStalled: {
		AskAfter: 5 * time.Second, ConfirmFor: 2500 * time.Millisecond, Tolerate: 10 * time.Second,
		test: TestWAL, least: Never,
	},
	PutStalled: {
		AskAfter: 30 * time.Second, ConfirmFor: 15 * time.Second, Tolerate: time.Minute,
		test: TestWALStore, least: Presumed,
	},
	StoreLost: {
		AskAfter: 30 * time.Second, ConfirmFor: 15 * time.Second, Tolerate: time.Minute,
		test: TestDataStore, least: Presumed,
	},
	// ConfirmFor is longer than a caller's rpc.Router needs to find a relay.
	Unreachable: {
		AskAfter: 3 * time.Second, ConfirmFor: 10 * time.Second,
		test: TestDialBack, least: Presumed, polls: true,
	},
}

// warnAfter is how long witnesses must say yes before the verdict is Warn. Other brokers' clients are waiting by then.
const warnAfter = 3 * time.Second

// Limits returns the limits of the trouble.
func (t Trouble) Limits() Limits { return limits[t] }

// Answer is the outcome of a Question.
type Answer uint8

const (
	// No says that no witness passed the test, or responded.
	No Answer = iota
	// Yes says that a witness passed the test.
	Yes
)

// Question asks all of Witnesses at once to perform Test.
type Question struct {
	Witnesses []Broker
	Test      Test
}

// Verdict says whether a broker should keep its lease.
type Verdict uint8

const (
	// Keep says that there is no trouble, or that no other broker is known to be better off.
	Keep Verdict = iota
	// Warn says that the broker still keeps its lease, but that the trouble appears to be its own.
	Warn
	// GiveWay says that the broker must not renew its lease once the trouble has outlasted Limits.Tolerate.
	GiveWay
)

// Watch decides whether one kind of trouble is a broker's own, or an outage that its successors share. About once a
// second, the caller calls Ask, puts the question if it has witnesses, passes the answer to Hear, and publishes
// Verdict. Each kind has a Watch of its own, so that a slow witness for one does not delay another.
type Watch struct {
	Trouble Trouble
	Verdict Verdict

	Since   host.Time // from when witnesses have said yes; 0 if they do not
	Turn    int       // selects the next witness, modulo their number
	Silence int       // how many questions in a row got a No

	successors int // how many there were at the open question; 0 if none is open
}

// Due reports whether trouble of that length calls for a witness. If it does not, Ask needs no view.
func (w *Watch) Due(length time.Duration) bool { return length >= limits[w.Trouble].AskAfter }

// Ask returns what to ask now that the trouble has lasted for length. own is the site of the broker's WAL, and leased
// says whether the broker has its lease. Without trouble or without a successor, there are no witnesses.
func (w *Watch) Ask(v *View, own Site, length time.Duration, leased bool) Question {
	l := w.Trouble.Limits()
	var successors []Broker
	if w.Due(length) {
		own = v.current(own)
		for i := range v.Brokers {
			if b := &v.Brokers[i]; b.Succeeds(own, l.least) {
				successors = append(successors, *b)
			}
		}
	}
	w.successors = len(successors)
	if len(successors) == 0 {
		w.reset()
		return Question{}
	}
	if l.polls {
		w.Turn++
		// Most successors may be behind the same firewall, and asking them in turn would cost a timeout each.
		if leased && w.Silence > 0 {
			return Question{successors, l.test}
		}
	}
	witness := successors[w.Turn%len(successors)]
	test := l.test
	if test == TestWALStore && witness.Writes.Store != own.Store {
		test = TestDataStore // the witness's WAL store says nothing about the data store, which has this WAL
	}
	return Question{[]Broker{witness}, test}
}

// Hear takes the answer to the last question, and the length of the trouble after that answer.
func (w *Watch) Hear(now host.Time, answer Answer, length time.Duration) {
	invariant.Check(w.successors > 0, invariant.Contract, "custody: an answer about trouble %d without a question",
		w.Trouble)
	l, successors := w.Trouble.Limits(), w.successors
	w.successors = 0
	switch {
	case !w.Due(length):
		w.reset()
	case answer == Yes:
		w.Since = cmp.Or(w.Since, now)
		w.Silence = 0
	case !l.polls:
		w.reset()
		w.Turn++
	default:
		w.Silence++
		if w.Silence >= successors {
			w.Since = 0
		}
	}
	w.judge(now)
}

func (w *Watch) judge(now host.Time) {
	switch {
	case w.Verdict == GiveWay: // until a reset: witnesses that fall silent do not show that the trouble is over
	case w.Since != 0 && now.Sub(w.Since) >= limits[w.Trouble].ConfirmFor:
		w.Verdict = GiveWay
	case w.Since != 0 && now.Sub(w.Since) >= warnAfter:
		w.Verdict = Warn
	default:
		w.Verdict = Keep
	}
}

func (w *Watch) reset() { *w = Watch{Trouble: w.Trouble, Turn: w.Turn} }
