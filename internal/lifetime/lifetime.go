package lifetime

import (
	"container/list"
	"fmt"
	"time"

	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/longtimer"
	"github.com/weirmq/weir/internal/peek"
	"github.com/weirmq/weir/internal/window"
)

// Spare is memory from host.Disk.Memory that no lifetime uses, by size. The real host cannot unmap it.
type Spare map[int][][]byte

// Lifetime tracks the tasks, files and memory that are started, opened and allocated through its Host. A node gives
// each broker epoch one, so that it can replace a fenced broker without restarting the process.
//
// End closes the files and gives up the memory only after the last task has returned. Otherwise a delayed write of the
// old epoch could land in a WAL that the new one has resumed, or send from a buffer that it has reused (rule 55). Any
// task may use the Host and call Run. End must be called from a task outside the lifetime, because it waits for all
// tasks inside.
type Lifetime struct {
	below  host.Host
	scope  *host.Scope
	cancel func()

	mu     host.Mutex // guards the fields below
	idle   host.Cond  // broadcast when tasks becomes 0
	tasks  int
	guests list.List // of func(), which cancels a call of Run
	files  list.List // of *file
	used   [][]byte
	spare  Spare
	loans  []host.LoanAccount // only in the simulator
	ended  bool
}

// New begins a lifetime under sc. It takes over spare, which may be nil.
func New(sc *host.Scope, h host.Host, spare Spare) *Lifetime {
	l := &Lifetime{below: h, spare: spare}
	if spare == nil {
		l.spare = Spare{}
	}
	l.scope, l.cancel = sc.Child(0)
	l.mu.Init(h)
	l.idle.Init(h, &l.mu)
	return l
}

// Scope returns the scope that End cancels. Tasks must run under it, or under the scope of a Run.
func (l *Lifetime) Scope() *host.Scope { return l.scope }

// Host returns the host of the lifetime.
func (l *Lifetime) Host() host.Host {
	h := tracking{l.below, l}
	if tracker, simulated := l.below.(host.Tracker); simulated {
		return simulatedHost{h, tracker}
	}
	return h
}

// Run calls fn in the caller's task, with a child of sc that End cancels and waits for. It reports false, without
// calling fn, once the lifetime's scope has ended.
func (l *Lifetime) Run(sc *host.Scope, fn func(*host.Scope)) bool {
	sc, cancel := sc.Child(0)
	defer cancel()
	l.mu.Lock()
	if l.scope.Err() != nil {
		l.mu.Unlock()
		return false
	}
	l.tasks++
	guest := l.guests.PushBack(cancel)
	l.mu.Unlock()

	fn(sc)

	l.mu.Lock()
	l.guests.Remove(guest)
	l.mu.Unlock()
	l.leave()
	return true
}

func (l *Lifetime) leave() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tasks--
	if l.tasks == 0 {
		l.idle.Broadcast()
	}
}

// End cancels every task and waits for it, closes the files and returns the memory. A task in a disk call that hangs
// holds it up: then it returns the error of sc or host.ErrTimeout at until, and may be called again.
func (l *Lifetime) End(sc *host.Scope, until host.Time) (Spare, error) {
	l.cancel()
	files, err := l.awaitTasks(sc, until)
	if err != nil {
		return nil, err
	}
	for _, f := range files {
		_ = f.Close() // as at the exit of a process, what was not synced is not promised
	}
	for _, p := range l.used {
		l.spare[len(p)] = append(l.spare[len(p)], p)
	}
	l.used = nil
	for _, account := range l.loans {
		account.Close()
	}
	l.loans = nil
	return l.spare, nil
}

// awaitTasks returns the open files once no task is left.
func (l *Lifetime) awaitTasks(sc *host.Scope, until host.Time) (files []*file, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for guest := l.guests.Front(); guest != nil; guest = guest.Next() {
		guest.Value.(func())()
	}
	for l.tasks > 0 {
		if err := l.idle.Wait(sc, until); err != nil {
			return nil, err
		}
	}
	l.ended = true
	for f := l.files.Front(); f != nil; f = f.Next() {
		files = append(files, f.Value.(*file))
	}
	return files, nil
}

var errEnded = fmt.Errorf("lifetime: ended: %w", host.ErrClosed)

// tracking is the host of a lifetime.
type tracking struct {
	host.Host
	l *Lifetime
}

// Go implements host.Host. A nil scope means the lifetime's.
func (h tracking) Go(sc *host.Scope, name string, fn func(*host.Scope)) {
	l := h.l
	if sc == nil {
		sc = l.scope
	}
	l.mu.Lock()
	l.tasks++
	l.mu.Unlock()
	h.Host.Go(sc, name, func(sc *host.Scope) {
		fn(sc)
		l.leave()
	})
}

// Disk implements host.Host.
func (h tracking) Disk() host.Disk { return disk{h.Host.Disk(), h.l} }

// Buggify implements host.Buggifier, which the real host is too under a fault plan.
func (h tracking) Buggify(site string) bool { return host.Buggify(h.Host, site) }

// simulatedHost also forwards what only the simulator's host has.
type simulatedHost struct {
	tracking
	host.Tracker
}

// OpenLoanAccount implements host.Tracker. End closes the account, because it takes back the memory of all pools.
func (h simulatedHost) OpenLoanAccount(pool string, term host.Term) host.LoanAccount {
	account := h.Tracker.OpenLoanAccount(pool, term)
	h.l.mu.Lock()
	defer h.l.mu.Unlock()
	h.l.loans = append(h.l.loans, account)
	return account
}

// EnterWindow implements window.Observer.
func (h simulatedHost) EnterWindow(name string) { window.Enter(h.Host, window.ID(name)) }

// BeginMetadataRead implements peek.Observer.
func (h simulatedHost) BeginMetadataRead() func(uint64) { return peek.BeginMetadataRead(h.Host) }

// InternalCall implements callsite.Injector.
func (h simulatedHost) InternalCall(site callsite.Site) callsite.Fault {
	return callsite.Begin(h.Host, site)
}

// StartTimer implements longtimer.Simulator.
func (h simulatedHost) StartTimer(t longtimer.Timer, length time.Duration) time.Duration {
	return t.Start(h.Host, length)
}

// TimerPassed implements longtimer.Simulator.
func (h simulatedHost) TimerPassed(t longtimer.Timer, elapsed, length time.Duration) bool {
	return t.Passed(h.Host, elapsed, length)
}

// InjectExpiry implements longtimer.Simulator.
func (h simulatedHost) InjectExpiry(t longtimer.Timer) bool { return t.InjectExpiry(h.Host) }

// With a method missing, every timer of the broker would silently keep its real length.
var _ longtimer.Simulator = simulatedHost{}

type disk struct {
	host.Disk
	l *Lifetime
}

// BootID implements host.BootIdentifier.
func (d disk) BootID() host.BootID { return host.BootOf(d.Disk) }

// Memory implements host.Disk.
func (d disk) Memory(n int) ([]byte, error) {
	l := d.l
	l.mu.Lock()
	if l.ended {
		l.mu.Unlock()
		return nil, errEnded
	}
	var p []byte
	if free := l.spare[n]; len(free) > 0 {
		p, l.spare[n] = free[len(free)-1], free[:len(free)-1]
	}
	l.mu.Unlock()

	clear(p)
	if p == nil {
		var err error
		if p, err = d.Disk.Memory(n); err != nil {
			return nil, err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.used = append(l.used, p)
	return p, nil
}

// Volume implements host.Disk.
func (d disk) Volume(sc *host.Scope, name string) (host.Volume, error) {
	v, err := d.Disk.Volume(sc, name)
	if err != nil {
		return nil, err
	}
	return volume{v, d.l}, nil
}

type volume struct {
	host.Volume
	l *Lifetime
}

// Open implements host.Volume.
func (v volume) Open(path string, flag host.Flag) (host.File, error) {
	below, err := v.Volume.Open(path, flag)
	if err != nil {
		return nil, err
	}
	f := &file{File: below, l: v.l}
	v.l.mu.Lock()
	f.entry = v.l.files.PushBack(f)
	ended := v.l.ended
	v.l.mu.Unlock()
	if ended {
		_ = f.Close() // nothing was written
		return nil, errEnded
	}
	return f, nil
}

type file struct {
	host.File
	l     *Lifetime
	entry *list.Element
}

// Unlinked implements host.References.
func (f *file) Unlinked() bool { return host.IsUnlinked(f.File) }

// LastReference implements host.References.
func (f *file) LastReference() bool { return host.IsLastReference(f.File) }

// Close implements host.File.
func (f *file) Close() error {
	f.l.mu.Lock()
	f.l.files.Remove(f.entry)
	f.l.mu.Unlock()
	return f.File.Close()
}
