package node

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/lifetime"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/rpc"
)

// preflight tries the addresses and the WAL stores of a standalone server that is about to become diskless or a cluster
// node. Both changes raise the feature level before the broker exists, so its own refusal would come too late.
func preflight(sc *host.Scope, n *Node) error {
	if !n.has(rpc.RoleBroker) {
		return tryPeerAddresses(n.h, &n.cfg)
	}
	trial := &Node{h: n.h, cfg: n.cfg, identity: n.identity, controller: n.controller, guard: n.guard}
	trial.cfg.Zones.Routing.Enabled = false // it needs the cluster
	trial.settings = trial.cfg.settingsAgent(n.h)
	run := &brokerRun{life: lifetime.New(sc, n.h, n.epochs.spare), store: n.patient()}
	if err := trial.newBroker(run, nil, nil); err != nil {
		return err
	}
	refusal := run.Listen()
	if refusal == nil {
		refusal = tryPeerAddresses(n.h, &n.cfg)
	}
	run.Discard()
	spare, err := run.life.End(sc, 0)
	if refusal != nil || err != nil {
		return errors.Join(refusal, err)
	}
	n.epochs.spare = spare
	return n.wals.mark(sc, n)
}

// tryPeerAddresses binds and releases the addresses at which a cluster node must listen for other nodes.
func tryPeerAddresses(h host.Host, cfg *Config) error {
	if cfg.ClusterListen == "" {
		return nil
	}
	if cfg.GossipListen != "" && cfg.Gossip != nil && !cfg.GossipOptional {
		if err := tryAddress(h, cfg.GossipListen, "--gossip-listen"); err != nil {
			return err
		}
	}
	return tryAddress(h, cfg.ClusterListen, "--cluster-listen")
}

func tryAddress(h host.Host, address, flag string) error {
	listener, err := h.Network().Listen(address)
	if err != nil {
		return fmt.Errorf("listen for other nodes on %s: %w (%s)", address, err, flag)
	}
	return listener.Close()
}

// refuseMissingWAL returns an error if the file of a standalone server's volume WAL is not there.
func refuseMissingWAL(sc *host.Scope, n *Node) error {
	_, files, err := n.standaloneWALFiles(sc)
	if err != nil {
		return err
	}
	var wals []metadata.WAL
	n.controller.Read(func(s *metadata.State) { wals = s.WALs() })
	for _, w := range wals {
		isNeeded := w.Held && w.Opened > 0 && !w.OfObjects() && !w.Lost
		if isNeeded && !slices.Contains(files, walPrefix+w.ID.String()) {
			return fmt.Errorf("WAL %s is missing from volume %s; attach that volume. Only if it is lost for good, "+
				"run weir recover --data DIR --abandon-wal %[1]s", w.ID, volumeWAL)
		}
	}
	return nil
}
