package node

import (
	"errors"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/internal/host"
)

// mode is what differs between a standalone server and a cluster node. Node calls its methods in this order.
type mode interface {
	// open sets the node's identity and opens its controller and its store guard. It returns the broker's connection
	// to the other nodes, if there is one.
	open(sc *host.Scope) (broker.Cluster, error)
	// admit returns once the broker, which is constructed but not started, may register. Only brokers call it.
	admit(sc *host.Scope) error
	// commit makes the changes that a refused start must not leave behind. It follows the last check before a broker
	// starts.
	commit(sc *host.Scope) error
	// ready runs once the broker, if any, serves.
	ready(sc *host.Scope) error
	// awaitFailure implements Node.Failed.
	awaitFailure(sc *host.Scope) error
	// stop ends the broker, the controller and the store guard.
	stop(sc *host.Scope) error
}

// standaloneMode runs a broker directly on the only controller, without RPC or leases.
type standaloneMode struct{ *Node }

func (n standaloneMode) open(sc *host.Scope) (broker.Cluster, error) { return nil, n.openLocal(sc) }

// openLocal opens the metadata of the data directory and checks the store against it.
func (n standaloneMode) openLocal(sc *host.Scope) error {
	for _, step := range []func(*host.Scope) error{
		n.refuseMixed, n.refuseNewer, runningFile{n.Node}.refuseCopy, n.refuseFormerMember, n.startController,
	} {
		if err := step(sc); err != nil {
			return err
		}
	}
	return n.verifyStore(sc)
}

// verifyStore opens the store guard and checks the store against the metadata. If that fails, it closes the controller.
func (n standaloneMode) verifyStore(sc *host.Scope) error {
	err := n.openGuard(sc, false)
	if err == nil {
		err = n.guard.verifyAsOnlyController(sc)
	}
	if err != nil {
		return errors.Join(err, n.controller.Close(sc))
	}
	return nil
}

func (n standaloneMode) admit(*host.Scope) error {
	if err := refuseUnsafeWALChange(n.Node, n.cfg.ObjectWAL); err != nil {
		return err
	}
	if err := refuseStoredUsers(n.Node); err != nil {
		return err
	}
	if _, err := checkLevel(n.controller, n.cfg.maxLevel()); err != nil {
		return err
	}
	n.settings.Standalone(n.controller, n.identity.Node)
	return n.epochs.latest.Load().Listen() // before any WAL store gets a marker
}

func (n standaloneMode) commit(sc *host.Scope) error {
	err := n.upgrade(sc)
	if err != nil {
		return err
	}
	return n.settings.StoreStandalone(sc, n.controller, n.identity.Node)
}

// upgrade raises the feature level before the broker starts, so that the broker recovers old WALs at the new level.
func (n standaloneMode) upgrade(sc *host.Scope) error {
	level, _ := levelOf(n.controller)
	if level == n.cfg.maxLevel() {
		return nil
	}
	// Without this check, a start with a missing volume would bar the way back to the older release.
	err := refuseUnusableWAL(sc, n.Node)
	if err != nil {
		return err
	}
	return n.raiseLevel(sc)
}

func (n standaloneMode) ready(*host.Scope) error {
	n.startJobs(needsStore)
	return nil
}

func (n standaloneMode) awaitFailure(sc *host.Scope) error { return n.Broker().Failed(sc) }

func (n standaloneMode) stop(sc *host.Scope) error {
	err := n.Broker().Stop(sc)
	n.guard.stop(sc)
	return errors.Join(err, n.controller.Close(sc))
}
