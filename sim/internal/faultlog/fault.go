package faultlog

import (
	"math"
	"slices"
	"strings"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/host"
)

// Kind groups faults by what they can cause. Kinds are bits, so a value is also a set of them.
type Kind uint32

// The kinds of fault.
const (
	Down        Kind = 1 << iota // from the stop or the end of a process until its successor serves
	Fenced                       // a running broker has no lease, or another server has taken over
	Pause                        // of a machine, or of one of its tasks
	Stall                        // a slow disk or monotonic clock, or a fault of a link or of DNS
	DiskError                    // a disk fails, is corrupted or is taken away; it lasts until the process ends
	Repeat                       // the network delivers a request twice
	Store                        // the object store fails, is slow or is out of reach
	StoreLie                     // it responds wrongly
	WallClock                    // a wall clock is wrong
	GivenUp                      // a broker has given up the copy of a message, or the write that finishes its original
	SessionCall                  // a call fails or is late that stores an MQTT session's progress, or that waits for that
)

// Ongoing is the Until of a fault whose end is not known yet.
const Ongoing = host.Time(math.MaxInt64)

// storeSide is the object store in the target of a step.
const storeSide = "store"

// Fault is one fault of a run.
type Fault struct {
	Kind Kind
	Name string // such as "N2.partition" or "restart"
	// Machine is "" if the fault concerns all machines. Peer is the other end of a link.
	Machine, Peer string
	From, Until   host.Time

	window bool // healing ends it
}

// Touches reports whether the fault is on a machine, on one of its links, or on all machines.
func (f Fault) Touches(machine string) bool {
	return f.Machine == "" || f.Machine == machine || f.Peer == machine
}

// FromStep describes a step that a world carries out now. running is the machine whose task met it, if any. The Kind
// is 0 for a step that no oracle needs.
func FromStep(s fault.Step, now host.Time, running string) Fault {
	f := Fault{Kind: KindOf(s.Kind), Name: s.Kind.String(), From: now, Until: now.Add(s.Lasts())}
	f.window = s.Kind.Info().Window
	f.Machine, f.Peer, _ = strings.Cut(s.Target, ">")
	f.Machine, _, _ = strings.Cut(f.Machine, ":") // a volume follows
	switch {
	case givesUpCopy(s):
		f.Kind, f.Machine, f.Until = GivenUp, running, now
	case s.Target == string(callsite.MQTTUpdate), s.Target == string(callsite.MQTTDisconnect):
		f.Kind, f.Machine = SessionCall, running
	case s.Target == string(callsite.MQTTEvict): // the step does not name the broker that is called
		f.Kind, f.Machine = SessionCall, ""
	case s.Kind == fault.StoreLate, s.Kind == fault.DeleteLate: // the caller does not wait for the effect
		f.Machine, f.Until = running, now
	case f.Kind == DiskError:
		f.Until = Ongoing
	case f.Peer == storeSide:
		f.Kind, f.Peer = Store, ""
	case f.Machine == storeSide && f.Peer != "":
		f.Kind, f.Machine, f.Peer = Store, f.Peer, ""
	case f.Machine == storeSide && f.window:
		f.Machine = ""
	case f.Machine == storeSide:
		f.Machine = running
	}
	return f
}

// copySites are the calls that copy a message which still waits elsewhere, and the write that finishes it there.
var copySites = []callsite.Site{
	callsite.AppendDeadLetter, callsite.AppendDeadRouted, callsite.AppendDelayMove, callsite.AppendDue,
	callsite.AppendDueRouted, callsite.AppendDueRetry, callsite.AppendRedriven, callsite.AppendHalfCommit,
	callsite.QueueStateWrite,
}

// givesUpCopy reports whether a step ends the retries of such a call. Until then they are idempotent.
func givesUpCopy(s fault.Step) bool {
	fails := s.Kind == fault.CallFailed || s.Kind == fault.CallLate
	return fails && s.Arg%4 >= 2 && slices.Contains(copySites, callsite.Site(s.Target))
}

// KindOf returns 0 for the kinds that are part of a crash, that clients carry out, or that only count something.
func KindOf(k fault.Kind) Kind {
	switch k {
	case fault.ReadError, fault.WriteError, fault.SyncError, fault.DirError, fault.NoSpace, fault.ShortWrite,
		fault.ShortRead, fault.MisdirectRead, fault.Usurp:
		return DiskError
	case fault.DiskSlow, fault.DiskStall, fault.DNSOutage, fault.DNSLoss, fault.DNSSlow, fault.ClockDrift,
		fault.ClockFreeze:
		return Stall
	case fault.Pause, fault.ProcessStop:
		return Pause
	case fault.PacketRepeat:
		return Repeat
	case fault.StaleList, fault.PartialList, fault.GhostGet, fault.BodyFlipped, fault.WrongRange, fault.DeleteLost,
		fault.DeleteLate, fault.StoreAltered:
		return StoreLie
	case fault.ClockSkew, fault.ClockStep, fault.ClockStrobe:
		return WallClock
	}
	switch info := k.Info(); {
	case info.Promise == fault.Beyond:
		return DiskError
	case info.On == fault.OnLink:
		return Stall
	case info.On == fault.OnStore:
		return Store
	}
	return 0
}
