package faultlog

import (
	"fmt"
	"math"
	"strings"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/host"
)

// Kind groups faults by what they can cause. Kinds are bits, so a value is also a set of them.
type Kind uint32

// The kinds of fault. Fenced and Recovery are consequences: a fence needs a cause too, and a recovery has a deadline.
const (
	Down      Kind = 1 << iota // from the end of a process until its successor serves
	Stopping                   // a stop or a termination notice, until the process ends
	Draining                   // a broker hands over its partitions
	Move                       // a partition leaves the machine
	Fenced                     // from the fence of a broker until it has a new epoch
	Recovery                   // the machine's WAL waits for its recovery
	OldLevel                   // the cluster lacks the newest feature level
	Pause                      // of a machine, or of one of its tasks
	SlowDisk                   // a disk call takes long
	DiskError                  // a disk fails, is corrupted or is taken away; it lasts until the process ends
	Link                       // between two machines
	Repeat                     // the network delivers a request twice
	DNS                        // the machine's queries fail or are slow
	Store                      // the object store fails, is slow or is out of reach
	StoreLie                   // it responds wrongly
	Drift                      // a monotonic clock runs at the wrong rate, or stands still
	WallClock                  // a wall clock is wrong
	Tail                       // a sync or a store request meets the tail of its latency, which it also does after healing
	Overload                   // clients write faster than the machine uploads
	Relief                     // an overloaded broker ends connections of the protocols besides Kafka's
	Relay                      // the machine's request for a relay object is slow or fails
	Reroute                    // an entry's route to Peer changes, or a broker sends a client on Peer to its route

	// Any is the set of all kinds.
	Any Kind = 1<<iota - 1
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
	delay  bool // it fails nothing, so it matters only by its length
	// feltUntil, unless 0, ends the effect on others of a disk error that the process may survive.
	feltUntil host.Time
}

// Touches reports whether the fault is on a machine, on one of its links, or on all machines.
func (f Fault) Touches(machine string) bool {
	return f.Machine == "" || f.Machine == machine || f.Peer == machine
}

func (f Fault) String() string {
	place := f.Machine
	switch {
	case f.Machine == "":
		place = "all machines"
	case f.Peer != "":
		place += ">" + f.Peer
	}
	if f.Until == Ongoing {
		return fmt.Sprintf("%s on %s since %v", f.Name, place, f.From.Sub(0))
	}
	return fmt.Sprintf("%s on %s from %v to %v", f.Name, place, f.From.Sub(0), f.Until.Sub(0))
}

// FromStep describes a step that a world carries out now. running is the machine whose task met it, if any. The Kind
// is 0 for a step that excuses nothing.
func FromStep(s fault.Step, now host.Time, running string) Fault {
	f := Fault{Kind: KindOf(s.Kind), Name: s.Kind.String(), From: now, Until: now.Add(s.Lasts())}
	f.window = s.Kind.Info().Window
	f.delay = f.Kind == SlowDisk || s.Kind == fault.PacketDelay || s.Kind == fault.StoreSlow
	f.Machine, f.Peer, _ = strings.Cut(s.Target, ">")
	f.Machine, _, _ = strings.Cut(f.Machine, ":") // a volume follows
	switch {
	case s.Kind == fault.Buggify:
		f.Kind, f.Name, f.Machine = siteKind(s.Target), s.Target, running
	case s.Kind == fault.StoreLate, s.Kind == fault.DeleteLate: // the caller does not wait for the effect
		f.Machine, f.Until = running, now
	case f.Kind == DiskError:
		if s.Kind.Info().Promise != fault.Beyond {
			f.feltUntil = f.Until
		}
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

// KindOf returns 0 for the kinds that are part of a crash, that clients carry out, or that only count something.
func KindOf(k fault.Kind) Kind {
	switch k {
	case fault.ReadError, fault.WriteError, fault.SyncError, fault.DirError, fault.NoSpace, fault.ShortWrite,
		fault.ShortRead, fault.MisdirectRead, fault.Usurp:
		return DiskError
	case fault.DiskSlow, fault.DiskStall:
		return SlowDisk
	case fault.Pause, fault.ProcessStop:
		return Pause
	case fault.PacketRepeat:
		return Repeat
	case fault.DNSOutage, fault.DNSLoss, fault.DNSSlow:
		return DNS
	case fault.StaleList, fault.PartialList, fault.GhostGet, fault.BodyFlipped, fault.WrongRange, fault.DeleteLost,
		fault.DeleteLate:
		return StoreLie
	case fault.ClockDrift, fault.ClockFreeze:
		return Drift
	case fault.ClockSkew, fault.ClockStep, fault.ClockStrobe:
		return WallClock
	}
	switch info := k.Info(); {
	case info.Promise == fault.Beyond:
		return DiskError
	case info.On == fault.OnLink:
		return Link
	case info.On == fault.OnStore:
		return Store
	}
	return 0
}

// siteKind classifies the few Buggify sites that fail a call or hold it up. The others take a rare but harmless path.
func siteKind(site string) Kind {
	switch site {
	case "rpc.busy", "rpc.answer.cut", "rpc.call.cut":
		return Link
	case "objectstore.retry.long":
		return Store
	}
	return 0
}
