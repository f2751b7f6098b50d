package devrun

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/weirmq/weir/cmd/weir/localcluster"
	"github.com/weirmq/weir/fault/appfault"
	"github.com/weirmq/weir/fault/appfault/rebalance"
)

// phase is the part of a test in which the command is.
type phase int

const (
	settingUp phase = iota // from the start and from /resume, until the command sends or asks for a message
	working                // only here do faults happen
	healed
)

// injector carries out the plan of a seed. Any goroutine may use it.
type injector struct {
	cluster       *localcluster.Cluster
	events        *timeline
	mover         *mover
	longestOutage time.Duration
	began         time.Time

	ctx     context.Context // ends with the command
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu       sync.Mutex
	plan     *appfault.Plan
	pacer    *appfault.Pacer
	busy     map[int]bool // the brokers in an outage
	isMoving bool
	phase    phase
	spared   int // requests in a set-up, or while it was healed
	groups   *appfault.Pacer
	// member is the last that has sent a heartbeat. A proxy cannot tell which connections belong to one process.
	member appfault.Member
}

func newInjector(cfg Config, seed uint64, cluster *localcluster.Cluster, events *timeline) (*injector, error) {
	mover, err := newMover(cluster.Bootstrap())
	if err != nil {
		return nil, err
	}
	if !mover.isAdmitted() && cfg.Kinds&appfault.Move != 0 {
		mover.close()
		return nil, errors.New("cannot move partitions, because the brokers refuse a plaintext client without a login; " +
			"add --without moves, or leave out the settings for TLS and SASL")
	}
	// This is no error, because --without moves has always been all that such settings need.
	if !mover.isAdmitted() && cfg.Kinds&appfault.GroupKinds != 0 {
		cfg.Kinds &^= appfault.GroupKinds
		events.note("no fault rebalances a group, because the brokers refuse a plaintext client without a login")
	}
	in := &injector{
		cluster: cluster, events: events, mover: mover, longestOutage: cfg.LongestOutage, began: time.Now(),
		// Every seed has every kind, because real runs take long and there will be few.
		plan: appfault.NewPlan(seed, cfg.Kinds, cfg.Kinds), busy: map[int]bool{},
		pacer: appfault.NewClusterPacer(), groups: appfault.NewGroupPacer(),
	}
	in.ctx, in.cancel = context.WithCancel(context.Background())
	cluster.Net.WatchConnections(in.watch)
	return in, nil
}

// close abandons the faults that are under way, and returns when none of them can start a node any more.
func (in *injector) close() {
	in.mu.Lock()
	in.cancel()
	in.mu.Unlock()
	in.running.Wait()
	in.mover.close()
}

func (in *injector) requestCounts() requestCounts {
	in.mu.Lock()
	defer in.mu.Unlock()
	return requestCounts{exposed: in.plan.Requests(), spared: in.spared}
}

// healPoll is how often heal looks whether the outages are over.
const healPoll = 20 * time.Millisecond

// heal prevents further faults, and waits for the end of those that have happened.
func (in *injector) heal(ctx context.Context) error {
	in.mu.Lock()
	in.phase = healed
	in.mu.Unlock()
	for !in.isCalm() {
		if !sleep(ctx, healPoll) {
			return ctx.Err()
		}
	}
	ctx, cancel := context.WithTimeout(ctx, localcluster.ReadyMax)
	defer cancel()
	for _, node := range in.cluster.Nodes() {
		if err := in.cluster.AwaitReady(ctx, node.ID); err != nil {
			return err
		}
	}
	for in.mover.isAdmitted() && !in.mover.hasAllLeaders(ctx) {
		if !sleep(ctx, healPoll) {
			return fmt.Errorf("a partition still has no leader: %w", ctx.Err())
		}
	}
	in.events.note("the faults have ended, and every broker serves")
	return nil
}

func (in *injector) isCalm() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.pacer.IsCalm() && in.groups.IsCalm() && !in.isMoving
}

// resume begins the set-up of a test. It first ends the faults of a test that has not done so itself.
func (in *injector) resume(ctx context.Context) (err error) {
	in.mu.Lock()
	wasWorking := in.phase == working
	in.mu.Unlock()
	if wasWorking {
		err = in.heal(ctx)
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	in.phase = settingUp
	return err
}

// isActive must be called with mu held.
func (in *injector) isActive() bool { return in.phase == working && in.ctx.Err() == nil }

func (in *injector) move(f appfault.Fault, broker int) {
	if text, hasMoved := in.mover.move(in.ctx, int32(broker), f.Rand()); hasMoved {
		in.events.fault(f, text)
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	in.isMoving = false
}

func (in *injector) strikeGroup(f appfault.Fault, member appfault.Member) {
	if sleep(in.ctx, f.Delay) {
		operator := rebalance.Operator{Brokers: in.cluster.Bootstrap(), Dial: in.mover.dialTCP}
		f.Lasts = min(f.Lasts, in.longestOutage)
		operator.Strike(in.ctx, f, member, func(text string) { in.events.fault(f, text) })
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	in.groups.End(time.Since(in.began))
}

// realDelayShare shortens a fault's delay, which is drawn for an object store that takes 30 ms, not for a local disk.
const realDelayShare = 8

func (in *injector) runOutage(f appfault.Fault, broker int) {
	long := time.Duration(f.LongShare * float64(in.longestOutage))
	f.Lasts = min(max(f.Lasts, long), in.longestOutage).Round(time.Millisecond)
	var err error
	if sleep(in.ctx, f.Delay/realDelayShare) {
		err = in.strike(f, broker)
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	if err != nil && in.ctx.Err() == nil {
		in.events.note(fmt.Sprintf("broker %d has not come back, which is a bug in weir or its settings: %v", broker, err))
	}
	in.busy[broker] = err != nil
	in.pacer.End(time.Since(in.began))
}

// strike returns once the broker serves again.
func (in *injector) strike(f appfault.Fault, broker int) error {
	c := in.cluster
	switch f.Kind {
	case appfault.Crash:
		in.events.fault(f, fmt.Sprintf("broker %d is killed, and restarts after %v", broker, f.Lasts))
		return errors.Join(c.Kill(broker), in.restart(broker, f.Lasts))
	case appfault.SpotRelease:
		in.events.fault(f, fmt.Sprintf("broker %d gets a termination notice", broker))
		return in.release(broker, f.Lasts)
	case appfault.Pause:
		in.events.fault(f, fmt.Sprintf("broker %d stands still for %v", broker, f.Lasts))
		err := c.Pause(broker)
		sleep(in.ctx, f.Lasts)
		return errors.Join(err, c.Resume(broker), in.awaitReady(broker))
	}
	in.events.fault(f, fmt.Sprintf("nothing passes between the clients and broker %d for %v", broker, f.Lasts))
	link := clientLink(broker)
	c.Cut(link.From, link.To, false)
	sleep(in.ctx, f.Lasts)
	c.Net.Set(link, localcluster.Rule{})
	c.Net.Set(link.Back(), localcluster.Rule{})
	return nil
}

// noticePeriod is how long a broker may drain. A drain takes longer only while no other broker can take its partitions.
const noticePeriod = 10 * time.Second

func (in *injector) release(broker int, absence time.Duration) error {
	if err := in.cluster.Notice(broker); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(in.ctx, noticePeriod)
	defer cancel()
	if in.cluster.Gone(ctx, broker) != nil {
		_ = in.cluster.Kill(broker) // it may have exited just now
	}
	if in.ctx.Err() == nil {
		in.events.note(fmt.Sprintf("broker %d is gone, and restarts after %v", broker, absence))
	}
	return in.restart(broker, absence)
}

func (in *injector) restart(broker int, absence time.Duration) error {
	if !sleep(in.ctx, absence) {
		return in.ctx.Err()
	}
	if err := in.cluster.Launch(broker); err != nil {
		return err
	}
	return in.awaitReady(broker)
}

func (in *injector) awaitReady(broker int) error {
	ctx, cancel := context.WithTimeout(in.ctx, localcluster.ReadyMax)
	defer cancel()
	err := in.cluster.AwaitReady(ctx, broker)
	if err == nil {
		in.events.note(fmt.Sprintf("broker %d serves again", broker))
	}
	return err
}

// sleep reports whether the whole time has passed before ctx ended.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
