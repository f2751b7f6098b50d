package weirtest

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"
)

const (
	maxBrokers = 32
	// controllerID is the node id of the dedicated controller of a cluster.
	controllerID = 100
	// timeout bounds each wait of a Cluster.
	timeout = time.Minute
	poll    = 2 * time.Millisecond
)

// Option configures [Start].
type Option func(*options)

type options struct {
	brokers   int
	plans     []*faultPlan
	wal       walOptions
	protocols []Protocol
}

// WithBrokers runs n brokers, at most 32, with the ids 1 to n. The default is one standalone server. Several brokers
// share a dedicated controller that runs without faults, so any of them can take over from all the others.
func WithBrokers(n int) Option { return func(o *options) { o.brokers = n } }

// WithFaults injects a fault plan, in the format of docs/reference/fault-plan.md:
//
//	0s  #3  store         O1.throttle
//	1s      clients>weir  N2.partition  for=500ms
//
// Each of the given brokers, or every broker if none is given, runs the plan by itself under the name "weir". Times
// count from the return of Start. A restarted broker continues with the steps that it has not fired yet.
//
// An invalid plan fails the test at once. A step that has fired on no broker fails it at the end; see
// [Cluster.WaitForFaults]. The option can be repeated.
func WithFaults(plan string, brokers ...int32) Option {
	return func(o *options) { o.plans = append(o.plans, &faultPlan{text: plan, brokers: brokers}) }
}

// Cluster is one or more running brokers. Each method returns when its effect is complete. It fails the test if an
// argument is invalid or if it has waited for a minute.
type Cluster struct {
	t          testing.TB
	log        logTail
	admin      adminDialer
	plans      []*faultPlan
	wal        walOptions
	protocols  []Protocol
	began      time.Time // time 0 of the plans
	controller *server   // nil with a standalone server
	brokers    []*server // by id, from 1
}

// Start runs the production broker in this process, on free loopback ports, and returns when it accepts clients.
// Topics are created on first use, with one partition. When the test ends, Start's cleanup stops the brokers, releases
// their ports, files and memory, and prints their log if the test has failed.
//
// The run is not deterministic; see [Simulate].
func Start(t testing.TB, opts ...Option) *Cluster {
	t.Helper()
	o := options{brokers: 1}
	for _, opt := range opts {
		opt(&o)
	}
	c := &Cluster{t: t, plans: o.plans, wal: o.wal, protocols: o.protocols}
	c.must("WithProtocols", checkProtocols(o.protocols))
	c.must("WithWALCommit", o.wal.validate())
	c.must("Start", checkBrokerCount(o.brokers))
	for _, p := range c.plans {
		c.must("WithFaults", p.parse(o.brokers))
	}
	dir := t.TempDir()
	t.Cleanup(c.close)
	c.must("Start", c.start(dir, o.brokers))
	return c
}

func (c *Cluster) start(dir string, brokers int) (err error) {
	if brokers > 1 {
		if c.controller, err = newServer(c, dir, controllerID); err != nil {
			return err
		}
		if err := c.controller.start(); err != nil {
			return err
		}
	}
	for id := range int32(brokers) {
		s, err := newServer(c, dir, id+1)
		if err != nil {
			return err
		}
		c.brokers = append(c.brokers, s)
	}
	errs := make([]error, brokers)
	var starting sync.WaitGroup
	for i, s := range c.brokers {
		starting.Go(func() { errs[i] = s.start() })
	}
	starting.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	if err := retry(c.checkMembers); err != nil {
		return err
	}
	c.began = time.Now()
	for _, s := range c.brokers {
		s.beginFaults()
	}
	return nil
}

func (c *Cluster) close() {
	t := c.t
	t.Helper()
	servers := c.brokers
	if c.controller != nil {
		servers = append(servers, c.controller)
	}
	for _, s := range servers {
		if err := s.close(); err != nil {
			t.Errorf("weirtest: %v", err)
		}
	}
	if err := c.checkFired(); err != nil && !c.began.IsZero() && !t.Skipped() {
		t.Errorf("weirtest: %v\ncheck their targets, or call WaitForFaults if the test ends too early", err)
	}
	if t.Failed() {
		t.Logf("weirtest: broker log:\n%s", c.log.String())
	}
}

// Addrs returns the Kafka addresses of all brokers as host:port, in the order of their ids. They never change.
func (c *Cluster) Addrs() []string {
	var addrs []string
	for _, s := range c.brokers {
		addrs = append(addrs, s.kafka.addr)
	}
	return addrs
}

// Kill crashes a broker as kill -9 does: its connections break, and it drains and uploads nothing. The other brokers
// recover its WAL and take over its partitions when its lease of 3 s expires; Kill does not wait for that. It does
// nothing if the broker is not running.
func (c *Cluster) Kill(broker int32) {
	c.t.Helper()
	c.broker("Kill", broker).kill()
}

// Restart starts a broker again with the same address and data. If it is running, it is killed first. A broker that
// an injected fault has stopped stays down until it is restarted.
func (c *Cluster) Restart(broker int32) {
	c.t.Helper()
	s := c.broker("Restart", broker)
	s.kill()
	c.must("Restart", s.start())
	s.beginFaults()
}

// Notice sends a broker a spot termination notice. The broker moves its partitions to the others, uploads its records
// and exits. If faults keep it from finishing within 30 s, it is killed.
func (c *Cluster) Notice(broker int32) {
	c.t.Helper()
	c.must("Notice", c.broker("Notice", broker).leave())
}

// WaitForFaults waits until every step of [WithFaults] has fired. Brokers upload in the background, so a short test
// needs it to be sure of a store fault. It does not wait for a window to end.
func (c *Cluster) WaitForFaults() {
	c.t.Helper()
	c.must("WaitForFaults", retry(c.checkFired))
}

func (c *Cluster) broker(method string, id int32) *server {
	c.t.Helper()
	c.must(method, checkBroker(id, len(c.brokers)))
	return c.brokers[id-1]
}

func (c *Cluster) must(method string, err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatalf("weirtest: %s: %v", method, err)
	}
}

func checkBrokerCount(n int) error {
	if n < 1 || n > maxBrokers {
		return fmt.Errorf("cannot run %d brokers; use 1 to %d", n, maxBrokers)
	}
	return nil
}

func checkBroker(id int32, brokers int) error {
	if id < 1 || int(id) > brokers {
		return fmt.Errorf("there is no broker %d; the ids are 1 to %d", id, brokers)
	}
	return nil
}

// permanent is an error that retry does not wait out.
type permanent struct{ error }

// retry calls attempt until it succeeds, fails permanently or times out.
func retry(attempt func() error) error {
	deadline := time.Now().Add(timeout)
	for backoff := poll; ; backoff = min(2*backoff, 25*poll) {
		err := attempt()
		if err == nil || errors.As(err, &permanent{}) {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("timed out after %v: %w", timeout, err)
		}
		time.Sleep(backoff)
	}
}
