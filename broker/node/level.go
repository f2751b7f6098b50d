package node

import (
	"errors"
	"fmt"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/controller/remote"
	"github.com/weirmq/weir/internal/host"
)

// ErrLevelRaised is returned by Start when the feature level is already above Config.MaxLevel.
var ErrLevelRaised = errors.New("node: the feature level cannot be lowered")

// maxLevel is the highest feature level that the node supports.
func (c *Config) maxLevel() metadata.Level {
	if c.MaxLevel == 0 {
		return metadata.LevelNewest
	}
	return min(max(c.MaxLevel, metadata.LevelMinimum), metadata.LevelNewest)
}

// checkLevel returns the feature level, or ErrLevelRaised if it is above limit.
func checkLevel(meta metadata.Service, limit metadata.Level) (level metadata.Level, err error) {
	level, _ = levelOf(meta)
	if level > limit {
		err = fmt.Errorf("%w: it is already %d; start without --max-feature-level %d", ErrLevelRaised, level, limit)
	}
	return level, err
}

// raiseLevel raises the feature level of a node that has no peers to ask: a standalone server, or the first node of
// a new cluster before it listens. It cannot be undone, so it follows every check that can refuse the start.
func (n *Node) raiseLevel(sc *host.Scope) error {
	target := n.cfg.maxLevel()
	level, err := checkLevel(n.controller, target)
	if err != nil || level == target {
		return err
	}
	if _, err := proposeTo(sc, n.controller, &metadatapb.RaiseLevel{Level: uint32(target)}); err != nil {
		return fmt.Errorf("raise the feature level to %d: %w", target, err)
	}
	if n.known {
		n.h.Log().Info("raised the feature level", "from", uint32(level), "to", uint32(target))
	}
	return nil
}

// awaitLevel waits until the metadata has the lowest level at which brokers and leader jobs run.
func awaitLevel(sc *host.Scope, meta metadata.Service) error {
	for {
		level, index := levelOf(meta)
		if level >= metadata.LevelMinimum {
			return nil
		}
		_, err := meta.Wait(sc, index, 0)
		if err != nil {
			return err
		}
	}
}

func levelOf(meta metadata.Service) (level metadata.Level, index uint64) {
	meta.Read(func(s *metadata.State) {
		level = s.Level()
		index, _ = s.Index()
	})
	return level, index
}

// awaitUpgrade is awaitLevel for a replica that has caught up, and tells the operator what the node waits for. Call it
// only after the store is verified: once the level is raised, a store without the cluster's marker is refused.
func (n *Node) awaitUpgrade(sc *host.Scope, client *remote.Client) error {
	level, _ := levelOf(client)
	if level >= metadata.LevelMinimum {
		return nil
	}
	n.h.Log().Warn("waiting for the feature level to be raised; run `weir cluster upgrade` once every node has this "+
		"version, or go back to the previous version",
		"feature_level", uint32(level), "needed", uint32(metadata.LevelMinimum))
	n.cfg.Waits.SetUpgrade(true)
	defer n.cfg.Waits.SetUpgrade(false)
	return awaitLevel(sc, client)
}

// awaitUpgradeAsController is awaitUpgrade for a controller-only node. It asks the leader, because the node's own
// controller may only be replaying the start of the log.
func (n *Node) awaitUpgradeAsController(sc *host.Scope) error {
	level, _ := levelOf(n.controller)
	if level >= metadata.LevelMinimum {
		return nil
	}
	client, err := n.openClient(sc)
	if err != nil {
		return err
	}
	defer func() { _ = client.Close() }() // it only reads
	err = n.follow(sc, client)
	if err != nil {
		return err
	}
	return n.awaitUpgrade(sc, client)
}
