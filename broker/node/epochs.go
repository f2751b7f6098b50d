package node

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"
	"uuid"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/peer"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/lifetime"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/stream"
)

var (
	// ErrRetired accompanies the error of a fenced broker that does not register again because an operator or the
	// autoscaler drained or fenced it, or its WAL was abandoned or its assigned id released.
	ErrRetired = errors.New("node: the broker was taken out of service")
	// ErrReplaced accompanies the error of a fenced broker whose id another process has registered.
	ErrReplaced = errors.New("node: another process has registered with this node id")
)

// releaseWarn is how often a node logs that the tasks of its broker's last epoch have not ended.
const releaseWarn = 30 * time.Second

// brokerRun is one epoch of the node's broker. Its tasks, files and memory all belong to life, so that the node can end
// it as completely as a process exit would.
type brokerRun struct {
	*broker.Broker
	life     *lifetime.Lifetime
	store    *patientStore
	nonce    uuid.UUID                  // identifies its registration in the metadata
	handlers map[rpc.Method]rpc.Handler // serve the requests of other brokers
}

// brokerEpochs runs the node's broker. In a cluster it replaces a broker that was fenced with a new one (rule 55), as
// a supervisor would replace the process, while the node's controller and its connections go on.
//
// At most one run is alive. A replacement takes these steps, in rejoin:
//
//	confirmFenced  current metadata must allow a return: the broker was not drained, abandoned or replaced
//	release        every task of the old run has returned, and its files are closed
//	readmit        the checks of a start pass again
//	launch         the new run registers, recovers and serves
//
// The new run may resume the old run's WAL, so release must come first: a hung write could otherwise land in the
// resumed WAL. confirmFenced keeps two processes with one node id from fencing each other for ever.
//
// The starting task calls start, and afterwards the task that runs watch is the only one that creates runs. RPC
// handlers and other tasks read latest and served. mu orders a replacement against stop, so that no run starts to serve
// after the node has begun to stop.
type brokerEpochs struct {
	n       *Node
	cluster broker.Cluster // nil on a standalone server
	scope   *host.Scope    // of every run
	cancel  func()
	spare   lifetime.Spare // memory that the last run left for the next to reuse
	// watched completes when watch has returned.
	watched host.Future[struct{}]
	nonces  []uuid.UUID // of every run so far

	latest atomic.Pointer[brokerRun] // may still be starting
	served atomic.Pointer[brokerRun] // the last run whose start succeeded; nil before the first

	mu        host.Mutex // guards the fields below
	rejoining bool       // a run has failed, and its replacement does not serve yet
	stopping  bool       // stop was called
}

// start returns when the first run serves.
func (e *brokerEpochs) start(sc *host.Scope, n *Node, cluster broker.Cluster) error {
	e.n, e.cluster = n, cluster
	e.scope, e.cancel = n.guard.tasks.Child(0)
	e.mu.Init(n.h)
	e.watched.Init(n.h)
	run, err := e.prepare(n.guard.nonce, nil)
	if err != nil {
		return err
	}
	err = n.mode.admit(sc)
	if err == nil {
		err = n.wals.mark(sc, n)
	}
	if err == nil {
		err = n.mode.commit(sc)
	}
	if err != nil {
		run.Discard() // it may listen already
		return err
	}
	if err := e.launch(run); err != nil {
		return e.rejoin(sc, run, err)
	}
	return nil
}

// prepare constructs the next run and makes it the latest. bound has the addresses that the previous run listened on,
// so that a listener configured with port 0 keeps its port. It is nil for the first run.
func (e *brokerEpochs) prepare(nonce uuid.UUID, bound []string) (*brokerRun, error) {
	nonce = e.n.guard.guard.Nonce(nonce)
	run := &brokerRun{life: lifetime.New(e.scope, e.n.h, e.spare), store: e.n.patient(), nonce: nonce}
	if err := e.n.newBroker(run, bound, e.cluster); err != nil {
		return nil, err
	}
	e.nonces = append(e.nonces, nonce)
	run.handlers = map[rpc.Method]rpc.Handler{}
	for _, endpoint := range e.endpoints(run) {
		run.handlers[endpoint.Method] = endpoint.Handler
	}
	e.latest.Store(run)
	return run, nil
}

// endpoints returns the RPC endpoints of a run. It collects them with a temporary server that never listens.
func (e *brokerEpochs) endpoints(run *brokerRun) []rpc.Endpoint {
	table := rpc.NewServer(e.n.h, rpc.ServerConfig{})
	run.Register(table)
	return table.Endpoints()
}

// register makes s relay the requests of other brokers to the latest run.
func (e *brokerEpochs) register(s *rpc.Server) {
	for _, endpoint := range e.endpoints(e.latest.Load()) {
		method := endpoint.Method
		endpoint.Handler = func(sc *host.Scope, from *rpc.Peer, request []byte) (response []byte, err error) {
			run := e.latest.Load()
			if !run.life.Run(sc, func(sc *host.Scope) { response, err = run.handlers[method](sc, from, request) }) {
				return nil, peer.Refuse(peer.CodeNotReady, "broker %d is registering again", e.n.id())
			}
			return response, err
		}
		s.Handle(endpoint)
	}
}

// launch starts a run and makes it the node's broker.
func (e *brokerEpochs) launch(run *brokerRun) error {
	if err := run.Start(run.life.Scope()); err != nil {
		return err
	}
	run.store.serving.Store(true)
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.stopping { // stop has decided that no broker serves
		return host.ErrCancelled
	}
	e.served.Store(run)
	e.rejoining = false
	return nil
}

// watch replaces each run that fails, and fails the node when that is not allowed.
func (e *brokerEpochs) watch(sc *host.Scope) {
	defer e.watched.Complete(struct{}{}, nil)
	for {
		run := e.served.Load()
		err := run.Failed(sc)
		if sc.Err() == nil {
			err = e.rejoin(sc, run, err)
		}
		if sc.Err() != nil {
			e.latest.Load().Discard()
			return
		}
		if err != nil {
			e.n.fail(err)
			return
		}
	}
}

// rejoin replaces a run that has failed with cause, and repeats that until a new run serves. If it returns an error,
// the node ends.
func (e *brokerEpochs) rejoin(sc *host.Scope, run *brokerRun, cause error) error {
	n := e.n
	for ; cause != nil; cause = e.launch(run) {
		if sc.Err() != nil || !e.mayBeFenced(run, cause) || !e.beginRejoin() {
			return cause
		}
		run.Discard()
		if err := e.confirmFenced(sc, run, cause); err != nil {
			return err
		}
		probe.Hit(probe.NodeRejoins)
		n.h.Log().Warn("the broker was fenced; registering again", "epoch", run.Epoch(), "cause", cause)
		if err := e.release(sc, run); err != nil {
			return err
		}
		if err := e.readmit(sc, run, cause); err != nil {
			return err
		}
		var nonce uuid.UUID
		n.h.Secret(nonce[:])
		var bound []string
		for _, endpoint := range run.Endpoints() {
			bound = append(bound, endpoint.Addr)
		}
		var err error
		if run, err = e.prepare(metadata.VerifiedNonce(n.cluster, nonce), bound); err != nil {
			return err
		}
	}
	n.h.Log().Info("the broker has registered again", "epoch", run.Epoch())
	return nil
}

// mayBeFenced reports whether the run may have ended because it was fenced. If the broker has no lease, fencing can
// explain almost any cause: the broker that recovers its WAL detaches the WAL's volume, for example.
func (e *brokerEpochs) mayBeFenced(run *brokerRun, cause error) bool {
	_, cloned := errors.AsType[*objectstore.ConflictError](cause)
	// A new epoch cannot help a standalone server, a run that never registered, or a node that has failed as a whole. Nor
	// can it help if another copy of the data directory is using the store (cloned or stale).
	if e.cluster == nil || run.Epoch() == 0 || e.n.failed.Done() || cloned || errors.Is(cause, ErrStaleData) {
		return false
	}
	_, held := e.n.Lease()
	return !held || errors.Is(cause, broker.ErrFenced) || errors.Is(cause, wal.ErrFenced) ||
		errors.Is(cause, stream.ErrFenced)
}

// beginRejoin records that a replacement is in progress. It reports false if the node is stopping.
func (e *brokerEpochs) beginRejoin() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.rejoining = e.rejoining || !e.stopping
	return !e.stopping
}

// confirmFenced waits for current metadata and decides whether the broker may register again. It returns nil if so, as
// when the run merely lost its lease, and otherwise the error that the node ends with.
func (e *brokerEpochs) confirmFenced(sc *host.Scope, run *brokerRun, cause error) error {
	n := e.n
	if err := n.follow(sc, n.client); err != nil {
		return errors.Join(cause, err)
	}
	var self metadata.Broker
	var own metadata.WAL
	var walID uuid.UUID
	if log := run.Log(); log != nil {
		walID = log.Identity().WAL
	}
	isOwnRegistration := false
	n.client.Read(func(s *metadata.State) {
		self, _ = s.Broker(n.id())
		own, _ = s.WAL(walID)
		isOwnRegistration = slices.ContainsFunc(e.nonces, func(nonce uuid.UUID) bool {
			return s.RegisteredBy(n.id(), nonce)
		})
	})
	// A later epoch of this process's own is one that no process runs, and that the next registration ends.
	isSuperseded := self.Epoch > run.Epoch()
	switch {
	case isSuperseded && !isOwnRegistration:
		return fmt.Errorf("%w, at %s; give each node its own --node-id (%w)", ErrReplaced, self.Address, cause)
	// The run's epoch is still live, so the run failed for another reason than fencing. Only a timeout is retried, because
	// a start may have timed out waiting for its volume.
	case self.Live && !isSuperseded && !errors.Is(cause, host.ErrTimeout):
		return cause
	case self.FencedDraining || n.client.Drained(n.id(), run.Epoch()):
		return fmt.Errorf("%w: it was drained or fenced on request (%w)", ErrRetired, cause)
	case own.Lost:
		return fmt.Errorf("%w: its WAL %s was abandoned (%w)", ErrRetired, own.ID, cause)
	}
	return nil
}

// release waits, without a deadline, until every task of a run has returned and its files are closed. Until then the
// node has no proof that the run is dead (rule 8), and the kernel may still be writing from its memory.
func (e *brokerEpochs) release(sc *host.Scope, run *brokerRun) (err error) {
	h := e.n.h
	for {
		e.spare, err = run.life.End(sc, h.Now().Add(releaseWarn))
		if err == nil || sc.Err() != nil {
			return err
		}
		h.Log().Warn("waiting for disk calls of the broker's last epoch to return", "epoch", run.Epoch())
	}
}

// readmit repeats the checks of a start before a new run registers. A broker that cannot reach the store waits here, so
// that it does not take its WAL back from a recovering broker that can reach the store.
func (e *brokerEpochs) readmit(sc *host.Scope, run *brokerRun, cause error) error {
	n := e.n
	if err := n.inbound.await(sc); err != nil {
		return err
	}
	err := n.guard.check(sc, clientView(n.client))
	if err == nil {
		err = n.wals.mark(sc, n)
	}
	if err == nil && n.controller != nil {
		err = n.refuseRemoved(sc)
	}
	if err == nil {
		err = e.confirmFenced(sc, run, cause) // again, because the waits may have been long
	}
	if err == nil {
		_, err = checkLevel(n.client, n.cfg.maxLevel())
	}
	if err == nil {
		err = e.renewID(sc)
	}
	return err
}

// renewID asks the cluster again for the node id that it assigned, because the cluster may have released or forgotten
// the id since the broker was fenced. It does nothing for a controller, or for an id that was not assigned.
func (e *brokerEpochs) renewID(sc *host.Scope) error {
	n := e.n
	if n.controller != nil || n.nonce != n.identity.Disk || n.id() < metadata.FirstAssignedNodeID {
		return nil
	}
	request := &metadatapb.AssignNodeId{Nonce: n.nonce[:], Instance: n.cfg.Instance, Previous: n.id()}
	result, err := n.proposeWithRetry(sc, n.client, request)
	if err == nil && result.GetNodeId().GetId() != n.id() {
		return fmt.Errorf("%w: its node id %d was released", ErrRetired, n.id())
	}
	return err
}

// stop prevents further runs. It returns true if the current run still serves, and the caller must then stop that run.
// If a replacement is in progress, stop cancels it and returns false.
func (e *brokerEpochs) stop(sc *host.Scope) bool {
	e.mu.Lock()
	e.stopping = true
	rejoining := e.rejoining
	e.mu.Unlock()
	if rejoining {
		e.cancel()
		until := e.n.h.Now().Add(stopAlone) // a disk call may hang
		if _, err := e.watched.Wait(sc, until); err == nil {
			_, _ = e.latest.Load().life.End(sc, until)
		}
	}
	return !rejoining
}

// HasDiscardedBroker reports whether the node's stop has interrupted the replacement of a fenced broker. Such a stop
// discards the broker instead of draining it.
func (n *Node) HasDiscardedBroker() bool {
	e := &n.epochs
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.stopping && e.rejoining
}
