package node

import (
	"errors"

	"github.com/weirmq/weir/broker/objects/collector"
	"github.com/weirmq/weir/controller/drive"
	"github.com/weirmq/weir/controller/elastic/forget"
	"github.com/weirmq/weir/internal/host"
)

// prerequisite is what a leader job needs before it starts.
type prerequisite int

const (
	needsCluster prerequisite = iota // never met on a standalone server
	needsStore                       // the object store is verified
)

// leaderJobs run on every node with a controller. Each acts only while that controller leads, and returns when its
// scope or the controller ends. A job that returns ErrStaleData ends the node.
var leaderJobs = []struct {
	name  string
	needs prerequisite
	run   func(*Node, *host.Scope) error
}{
	{"node.drive", needsCluster, (*Node).runDrive},
	{"node.monitor", needsCluster, (*Node).runMonitor},
	{"node.balance", needsCluster, (*Node).runBalancer},
	{"node.connections", needsCluster, balanceConnections},
	{"node.scale", needsCluster, (*Node).runScaler},
	{"node.collect", needsStore, (*Node).runCollector},
	{"node.walstore", needsStore, tendWALStores},
	{"node.zonal.sweep", needsStore, sweepZonalStores},
	{"node.forget", needsStore, forgetBrokers},
	{"node.backup", needsStore, (*Node).runBackups},
}

// startJobs starts the leader jobs whose prerequisite has just been met. They wait for the lowest feature level that
// this version runs at.
func (n *Node) startJobs(met prerequisite) {
	for _, job := range leaderJobs {
		if job.needs != met || n.controller == nil {
			continue
		}
		n.h.Go(n.guard.tasks, job.name, func(sc *host.Scope) {
			if awaitLevel(sc, n.controller) != nil {
				return
			}
			if err := job.run(n, sc); errors.Is(err, ErrStaleData) {
				n.guard.revoke(sc, err)
			}
		})
	}
}

func (n *Node) runDrive(sc *host.Scope) error {
	return drive.Run(sc, n.h, measuredLeader{n.controller, n.monitor}, n.cfg.Drive)
}

func (n *Node) runCollector(sc *host.Scope) error {
	store := n.patient()
	store.serving.Store(true) // it waits for nobody's start
	return collector.Run(sc, n.h, n.cfg.Collect, store, n.controller)
}

func forgetBrokers(n *Node, sc *host.Scope) error {
	if n.Standalone() {
		return nil
	}
	cfg := forget.Config{Store: n.store, Delay: n.cfg.ForgetAfter, Autoscaled: n.cfg.Scale.Provider != nil}
	cfg.WALStores = &n.wals.WALStores
	return forget.Run(sc, n.h, n.controller, cfg)
}
