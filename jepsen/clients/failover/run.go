package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/weirmq/weir/jepsen/clients/internal/kafkaapp"
)

const (
	patience       = 2 * time.Minute // for each step before the event and of the audit
	attemptLimit   = 30 * time.Second
	pollInterval   = 50 * time.Millisecond
	checkInterval  = 250 * time.Millisecond
	reportInterval = 20 * time.Second
	currentWithin  = 5 * time.Second // the age up to which a delivered record shows that a client keeps up
	// routedWarmUp outlasts the time for which a new client of Java knows only the addresses of its entry.
	routedWarmUp = 15 * time.Second
)

// eventually repeats an attempt until it succeeds.
func eventually(what string, attempt func(context.Context) error) error {
	for began := time.Now(); ; time.Sleep(checkInterval) {
		ctx, cancel := context.WithTimeout(context.Background(), attemptLimit)
		err := attempt(ctx)
		cancel()
		if err == nil {
			return nil
		}
		if time.Since(began) > patience {
			return fmt.Errorf("waiting for %s: %w", what, err)
		}
	}
}

// run takes one cluster and its applications through one event.
type run struct {
	plan         plan
	network      *privateNetwork
	cluster      *cluster
	admin        *admin
	applications []*application
	window       window
}

func carryOut(p plan, network *privateNetwork) (*result, error) {
	r := &run{plan: p, network: network}
	fmt.Println("starting the cluster")
	if err := r.prepare(); err != nil {
		return nil, err
	}
	fmt.Println("starting the clients")
	sending, stopSending := context.WithCancel(context.Background())
	defer stopSending()
	if err := r.warmUp(sending); err != nil {
		return nil, err
	}
	if err := r.failOver(); err != nil {
		return nil, err
	}
	if stalled := r.await(r.window.ready, r.window.event.Add(p.Wait)); stalled != nil {
		fmt.Println("giving up:", stalled)
	}
	r.window.end = time.Now()
	stopSending()
	fmt.Println("auditing")
	return r.judge()
}

func (r *run) prepare() (err error) {
	started := map[library]kafkaapp.Library{}
	var topics []string
	for _, c := range r.plan.Clients {
		if started[c.Library] == nil {
			started[c.Library], err = startLibrary(r.plan, c.Library)
			if err != nil {
				return err
			}
		}
		r.applications = append(r.applications, &application{client: c, plan: r.plan, library: started[c.Library]})
		topics = append(topics, c.name())
	}
	r.cluster, err = startCluster(r.plan)
	if err != nil {
		return err
	}
	r.admin, err = newAdmin(r.cluster, topics)
	if err != nil {
		return err
	}
	transactional := slices.ContainsFunc(r.plan.Clients, func(c client) bool { return c.mode().Transactional })
	create := func(ctx context.Context) error { return r.admin.createCoordinators(ctx, transactional) }
	if err := eventually("the coordinators", create); err != nil {
		return err
	}
	if err := eventually("the topics", r.admin.createTopics); err != nil || r.plan.Routing == direct {
		return err
	}
	zone := r.cluster.clientZone(r.plan.Routing)
	return eventually("the routes", func(ctx context.Context) error { return r.admin.checkRoutes(ctx, zone) })
}

// each calls do for all applications at once.
func (r *run) each(do func(int, *application) error) error {
	errs := make([]error, len(r.applications))
	var running sync.WaitGroup
	for i, a := range r.applications {
		running.Go(func() {
			if err := do(i, a); err != nil {
				errs[i] = fmt.Errorf("%s: %w", a.name(), err)
			}
		})
	}
	running.Wait()
	return errors.Join(errs...)
}

func (r *run) warmUp(sending context.Context) error {
	began := time.Now()
	if err := r.each(func(_ int, a *application) error { return a.start(sending, r.admin) }); err != nil {
		return err
	}
	if stalled := r.await(began, began.Add(patience)); stalled != nil {
		return fmt.Errorf("before the event: %w", stalled)
	}
	if r.plan.Routing != direct {
		time.Sleep(time.Until(began.Add(routedWarmUp)))
	}
	moved, err := r.admin.misplaced(onLost)
	if moved {
		return errors.New("the broker lost its partitions before the event; the machine may be too busy")
	}
	if err != nil || r.plan.System != kafka {
		return err
	}
	active, err := activeController(r.cluster.survivors[0].addr)
	if active == r.cluster.lost.id {
		return errors.New("the broker became the active controller before the event; the machine may be too busy")
	}
	return err
}

// await waits until all applications work at once. At the deadline, it returns why some do not.
func (r *run) await(after, deadline time.Time) error {
	for reported := time.Now(); ; time.Sleep(checkInterval) {
		stalled := r.each(func(_ int, a *application) error {
			err := a.check(r.admin, after)
			a.resumed = err == nil
			return err
		})
		if stalled == nil || time.Now().After(deadline) {
			return stalled
		}
		if time.Since(reported) > reportInterval {
			fmt.Println(stalled)
			reported = time.Now()
		}
	}
}

// failOver causes the event, and waits until the cluster has dealt with it.
func (r *run) failOver() (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), r.plan.Wait)
	defer cancel()
	if err := r.inject(ctx); err != nil {
		return fmt.Errorf("%s: %w", r.plan.Event, err)
	}
	fmt.Printf("event: %s, broker %d at %s\n", r.plan.Event, r.cluster.lost.id, r.cluster.lost.addr)
	for _, a := range r.applications {
		a.measuring.Store(true)
	}
	if err := awaitLeaders(ctx, r.admin.raw.SeedBrokers(), r.admin.topics); err != nil {
		return err
	}
	r.window.ready = time.Now()
	fmt.Println("the new leaders are ready")
	if r.plan.Event == notice { // its exit can cause a second gap
		if err := r.cluster.nodes.Gone(ctx, int(r.cluster.lost.id)); err != nil {
			return err
		}
	}
	time.Sleep(r.plan.Watch)
	// The old client still knows the lost broker, and would wait for it like any other.
	r.admin, err = newAdmin(r.cluster, r.admin.topics)
	return err
}

func (r *run) inject(ctx context.Context) error {
	lost := r.cluster.lost
	listeners, err := r.network.listeners(lost.pid)
	if err != nil {
		return err
	}
	r.window.event = time.Now()
	switch r.plan.Event {
	case move:
		return r.admin.moveAway(ctx)
	case notice:
		return r.cluster.nodes.Notice(int(lost.id))
	case kill:
		return syscall.Kill(lost.pid, syscall.SIGKILL)
	}
	// A stopped process sends nothing on the connections that it has opened, and unlike a dead one it resets none.
	return errors.Join(syscall.Kill(lost.pid, syscall.SIGSTOP), r.network.drop(append(listeners, lost.proxies...)))
}

func (r *run) judge() (*result, error) {
	disturbed, err := r.admin.misplaced(onSurvivor)
	if err != nil {
		return nil, err
	}
	rows := make([]row, len(r.applications))
	err = r.each(func(i int, a *application) (err error) {
		rows[i], err = r.judgeOne(a)
		return err
	})
	return &result{Plan: r.plan, Ready: r.window.ready.Sub(r.window.event), Disturbed: disturbed, Rows: rows}, err
}

func (r *run) judgeOne(a *application) (row, error) {
	limit := attemptLimit
	if !a.resumed {
		limit = time.Second // only for the partitions that flow
	}
	for began := time.Now(); !a.ledger.drained() && time.Since(began) < limit; {
		time.Sleep(pollInterval)
	}
	burstSent := a.burstSent.Load()
	judged := row{
		Client: a.client, Resumed: a.resumed && a.ledger.drained(),
		Blocked: r.plan.Load == full && (burstSent == nil || burstSent.After(r.window.ready)),
	}
	// The histories are taken first, so that the log must have all that they report.
	histories := a.ledger.snapshot()
	err := eventually("the log", func(ctx context.Context) error {
		logs, err := readLog(ctx, r.cluster, a.name())
		judged.Partitions = audit(histories, logs, r.window)
		return err
	})
	return judged, err
}
