package controller

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/controller/lease"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

// An older binary stops at a RaiseLevel entry whether or not Apply accepts it. So the leader makes every check before
// it appends the entry, and a refused upgrade leaves nothing in the log.

// ErrLevel is returned when a node does not support a feature level, or cannot confirm that it does. Nothing changed.
var ErrLevel = errors.New("controller: not every node confirms the feature level")

// ErrLevelPending is an ErrLevel whose cause passes by itself, such as the lease of a crashed broker.
var ErrLevelPending = fmt.Errorf("%w yet", ErrLevel)

// errRosterChanged means that a node joined, left or restarted while the leader checked the nodes' levels.
var errRosterChanged = fmt.Errorf("%w: a node is joining, leaving or restarting", ErrLevelPending)

// levelWait is how long the leader waits for a controller to report its level.
const levelWait = 2 * time.Second

// roster is the set of nodes whose support for a level was checked. The check takes RPCs, so it runs outside the raft
// task. The raft task appends RaiseLevel only if the roster is still the whole cluster; otherwise a node with an older
// binary could join between the check and the commit (rule 46).
type roster struct {
	level   metadata.Level
	members []api.Member
	brokers []lease.Epoch
}

// reportedLevel returns the feature level that a message's level field stands for. Releases without feature levels
// leave the field 0, which means metadata.LevelBase.
func reportedLevel(field uint32) metadata.Level {
	return max(metadata.Level(field), metadata.LevelBase)
}

// level returns the cluster's feature level as of the applied index.
func (c *Controller) level() (level metadata.Level) {
	c.Read(func(s *metadata.State) { level = s.Level() })
	return level
}

// Upgrade raises the cluster's feature level, if every controller and every live broker supports it. It does nothing
// if the level is that high already. Errors: ErrLevel, which names the nodes at fault, and those of Propose.
func (c *Controller) Upgrade(sc *host.Scope, level metadata.Level) error {
	leads, term := c.Leads()
	switch {
	case !leads:
		return ErrNotLeader
	case c.level() >= level:
		return nil
	// The first release wrote no marker. Above its level, a store without one would be refused as another cluster's.
	case c.cfg.StoreVerified != nil && !c.cfg.StoreVerified():
		return fmt.Errorf("%w: controller %d has not verified the object store", ErrLevelPending, c.cfg.Node)
	}
	checked := &roster{level: level, members: c.Members(), brokers: c.epochs()}
	// This comes first, or a broker whose first heartbeat arrives between the two checks would pass both.
	silent := c.silentBrokers(checked)
	faults := append(c.controllersBelow(sc, checked), c.brokersBelow(checked)...)
	if len(faults) > 0 {
		return fmt.Errorf("%w: %s", ErrLevel, strings.Join(faults, "; "))
	}
	if len(silent) > 0 {
		return fmt.Errorf("%w: %s", ErrLevelPending, strings.Join(silent, "; "))
	}
	cmd := metadata.NewCommand(&metadatapb.RaiseLevel{Level: uint32(level)})
	cmd.WallMs = c.h.Wall().UnixMilli()
	p := c.newProposal(metadata.EncodeCommand(cmd), term)
	p.roster = checked
	r, err := c.withFaults(sc, cmd, func(sc *host.Scope) (*metadatapb.Result, error) { return c.submit(sc, p) })
	if err != nil {
		return err
	}
	if r.GetRefusal() != metadatapb.Refusal_REFUSAL_NONE {
		return fmt.Errorf("%w: %s", ErrLevel, r.GetDetail())
	}
	c.h.Log().Info("raised the feature level", "feature_level", uint32(level))
	return nil
}

// controllersBelow describes each controller that does not confirm the level.
func (c *Controller) controllersBelow(sc *host.Scope, r *roster) (faults []string) {
	for _, m := range r.members {
		switch level, err := c.maxLevelOf(sc, m); {
		case err != nil:
			faults = append(faults, fmt.Sprintf("controller %d at %s is unreachable (%v)", m.Node, m.Addr, err))
		case level < r.level:
			faults = append(faults, fmt.Sprintf("controller %d supports only level %d", m.Node, level))
		}
	}
	return faults
}

func (c *Controller) maxLevelOf(sc *host.Scope, m api.Member) (metadata.Level, error) {
	if m.ID == c.member {
		return c.cfg.MaxLevel, nil
	}
	if c.cfg.Pool == nil {
		return 0, errors.New("no RPC pool is configured")
	}
	p, err := c.cfg.Pool.Call(sc, c.addrOf(m.ID), api.Status, nil, levelWait)
	if err != nil {
		return 0, err
	}
	status, err := api.DecodeStatus(p)
	if err == nil && status.Self.ID != m.ID {
		err = errors.New("a controller with another data directory has its address")
	}
	return reportedLevel(status.MaxLevel), err
}

// brokersBelow describes each live broker whose heartbeats report a lower level. A fenced broker needs no check: it
// must read the log before it can register again.
func (c *Controller) brokersBelow(r *roster) (faults []string) {
	for _, b := range r.brokers {
		last, _ := c.signOf(b.Broker)
		level := reportedLevel(last.beat.MaxLevel)
		if last.beat.Epoch == b.Epoch && level < r.level {
			faults = append(faults, fmt.Sprintf("broker %d supports only level %d", b.Broker, level))
		}
	}
	return faults
}

// silentBrokers describes each live broker that has not told this leader its level. It soon does, or is fenced.
func (c *Controller) silentBrokers(r *roster) (faults []string) {
	if c.cfg.Pool == nil {
		return nil // the only broker is in this process
	}
	for _, b := range r.brokers {
		last, _ := c.signOf(b.Broker)
		if last.beat.Epoch != b.Epoch {
			faults = append(faults, fmt.Sprintf("broker %d has not sent a heartbeat yet", b.Broker))
		}
	}
	return faults
}

// proposeUpgrades appends the waiting RaiseLevel proposals whose rosters still hold at the end of the log. The raft
// task calls it when storage has every entry that was proposed.
func (c *Controller) proposeUpgrades() {
	for _, p := range c.upgrades {
		err := errRosterChanged
		if c.rosterHolds(p.roster) {
			err = c.propose(p)
		}
		if err != nil {
			p.future.Complete(nil, err)
			continue
		}
		c.proposedLevel = max(c.proposedLevel, p.roster.level)
	}
	c.upgrades = nil
}

// rosterHolds reports whether the checked nodes are still the whole cluster: no change of membership is waiting
// (goals), the controllers and the broker epochs are the same, and no entry that is not yet applied could add a node.
func (c *Controller) rosterHolds(r *roster) bool {
	return len(c.goals) == 0 && slices.Equal(r.members, c.Members()) && slices.Equal(r.brokers, c.epochs()) &&
		!slices.ContainsFunc(c.st.entries[c.applied-c.st.base:], admitsNode)
}

// admitsNode reports whether an entry may add a controller or a broker.
func admitsNode(e *raftpb.Entry) bool {
	if e.GetType() != raftpb.EntryNormal {
		return true
	}
	if len(e.GetData()) < proposalHeader {
		return false
	}
	cmd, err := metadata.DecodeCommand(e.GetData()[proposalHeader:])
	return err != nil || cmd.GetRegister() != nil
}

// checkJoinLevel refuses a controller that could not read the log, counting a RaiseLevel that is not applied yet.
func (c *Controller) checkJoinLevel(g *goal) error {
	level := max(c.level(), c.proposedLevel)
	if g.join == nil || g.maxLevel >= level {
		return nil
	}
	err := fmt.Errorf("%w: the cluster is at level %d and controller %d supports only level %d; upgrade it",
		ErrLevel, level, g.join.node, g.maxLevel)
	if c.refusedJoin != g.join.id { // log once, because the refused controller retries several times a second
		c.refusedJoin = g.join.id
		c.h.Log().Warn("refused a controller's request to join", "address", g.join.addr, "error", err)
	}
	return err
}

func (c *Controller) serveUpgrade(sc *host.Scope, req []byte) ([]byte, error) {
	q, err := api.DecodeUpgrade(req)
	if err != nil {
		return nil, err
	}
	return nil, c.Upgrade(sc, metadata.Level(q.Level))
}
