package node

import (
	"errors"
	"fmt"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/metadata/metadatapb"
)

// ErrLevelRaised is returned by Start when the feature level is already above Config.MaxLevel.
var ErrLevelRaised = errors.New("node: the feature level cannot be lowered")

// maxLevel is the highest feature level that the node supports.
func (c *Config) maxLevel() metadata.Level {
	if c.MaxLevel == 0 {
		return metadata.LevelNewest
	}
	return min(max(c.MaxLevel, metadata.LevelBase), metadata.LevelNewest)
}

// checkLevel returns the feature level, or ErrLevelRaised if it is above limit.
func checkLevel(meta metadata.Service, limit metadata.Level) (level metadata.Level, err error) {
	meta.Read(func(s *metadata.State) { level = s.Level() })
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
