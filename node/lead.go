package node

import (
	"github.com/weirmq/weir/collector"
	"github.com/weirmq/weir/controller/drive"
	"github.com/weirmq/weir/host"
)

// lead starts what this node does for the cluster while its controller leads: it drives recoveries, owners and
// drains. It does nothing while another node leads.
func (n *Node) lead(sc *host.Scope) {
	n.h.Go(sc, "node.drive", func(sc *host.Scope) {
		_ = drive.Run(sc, n.h, n.controller, n.cfg.Drive) // it ends with the node, or with a controller that told why
	})
}

// collect starts the collector, which deletes objects while this node leads. The store must have been verified.
func (n *Node) collect(sc *host.Scope) {
	store := n.patient()
	store.serving.Store(true) // it waits for nobody's start
	n.h.Go(sc, "node.collect", func(sc *host.Scope) {
		_ = collector.Run(sc, n.h, n.cfg.Collect, store, n.controller) // it ends with the node
	})
}
