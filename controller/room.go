package controller

import (
	"fmt"

	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/internal/rpc"
)

// Metadata grows with every object, and it has to fit into the log twice: as the newest snapshot, and as the next one
// while that is written. Whoever leads refuses what adds to it long before, so that all else goes on: what shrinks it,
// and what protects records. Apply knows nothing of it: members differ in the size of their logs, never in their state.

// largestSnapshot is how many bytes a snapshot may have in a ring of capacity bytes.
func largestSnapshot(capacity int64) int64 { return capacity / 8 * 3 }

// roomIn is how much metadata there is room for in a ring. Below LevelStorage a cluster may have members that receive
// a snapshot only as one message, with the addresses of all.
func roomIn(capacity int64, cfg *Config, level metadata.Level) int64 {
	most := largestSnapshot(capacity)
	if cfg.Pool != nil && level < metadata.LevelStorage {
		most = min(most, int64(rpc.Bulk.PayloadMax())-1<<20)
	}
	return most
}

// Of the room there is, in eighths: from where on people are warned, deleted topics are purged, no topic or partition
// is created, and no object is committed.
const (
	warnEighths   = 4
	purgeEighths  = 5
	topicEighths  = 6
	objectEighths = 7
)

// adds is what a command adds to metadata, if its leader may refuse it for that.
type adds uint8

const (
	addsNothing adds = iota
	addsTopic
	addsObject
)

func addsOf(cmd *metadatapb.Command) adds {
	switch b := cmd.GetBody().(type) {
	case *metadatapb.Command_AlterEntities:
		for _, e := range b.AlterEntities.GetEntities() {
			// Removals are always admitted, and so are cluster settings: they are small, and retention frees room. The holds
			// of backups are small too, and a cluster in trouble needs its backups most.
			small := e.GetKind() == metadatapb.EntityKind_ENTITY_KIND_CLUSTER ||
				e.GetKind() == metadatapb.EntityKind_ENTITY_KIND_BACKUP
			if len(e.GetConfigs()) > 0 && !small {
				return addsTopic
			}
		}
	case *metadatapb.Command_CreateTopic, *metadatapb.Command_CreatePartitions, *metadatapb.Command_SetReplicas:
		return addsTopic
	case *metadatapb.Command_CommitObject:
		return addsObject
	}
	return addsNothing
}

// room is how much metadata there is, and how much there can be, in bytes.
type room struct{ used, most int64 }

// eighths is how much of the room is used.
func (r room) eighths() int64 { return r.used * 8 / max(r.most, 1) }

// admits reports whether there is room for a command that adds a.
func (r room) admits(a adds) bool {
	at := r.eighths()
	return a == addsNothing || at < topicEighths || a == addsObject && at < objectEighths
}

// measuredRoom is the room as of the last measurement. Warnings and refusals rest on it, never on the estimate.
func (c *Controller) measuredRoom() room { return room{used: c.size.measured, most: c.room.most} }

// weigh publishes how much room there is, and warns of each eighth by which there is less.
func (c *Controller) weigh() {
	c.mu.Lock()
	c.room = room{used: c.size.bytes(), most: roomIn(c.disk.capacity, &c.cfg, c.state.Level())}
	c.newest = c.snapshots.state
	if c.kept.Index < c.st.base { // the log no longer continues it
		c.kept = api.Part{}
	}
	c.mu.Unlock()
	if c.size.at == 0 {
		return // the snapshot that was read back may be long out of date
	}
	now := c.measuredRoom()
	if at := now.eighths(); at > c.warned && at >= warnEighths {
		c.h.Log().Warn("metadata log is filling up; "+c.remedy(), "bytes", now.used, "room", now.most)
	}
	c.warned = now.eighths()
}

// purgeDeletedTopics runs once for each measurement that finds room short. A day of deleted topics would otherwise keep
// a cluster from creating any.
func (c *Controller) purgeDeletedTopics() {
	if !c.leads.Load() || c.size.at == c.purgedAt || c.measuredRoom().eighths() < purgeEighths {
		return
	}
	c.purgedAt = c.size.at
	for _, t := range c.state.KeptTopics() {
		c.h.Log().Warn("purging a deleted topic early, because the metadata log is filling up", "topic", t.Name)
		cmd := metadata.NewCommand(&metadatapb.PurgeTopic{Id: t.ID[:], Undeletes: t.Undeletes})
		cmd.WallMs = c.h.Wall().UnixMilli()
		c.proposeOrFail(c.newProposal(metadata.EncodeCommand(cmd), 0))
	}
}

// remedy tells an operator how to make room.
func (c *Controller) remedy() string {
	const enlarge = "start every controller with a larger --metadata-size, or delete unneeded topics"
	if c.level() < metadata.LevelStorage {
		return "raise the feature level (weir cluster upgrade), " + enlarge
	}
	return enlarge
}

// admit proposes p if the estimate leaves room for it. Otherwise a measurement decides, for which p may have to wait.
func (c *Controller) admit(p *proposal) {
	switch {
	case !c.leads.Load() || c.room.admits(p.adds):
		c.proposeOrFail(p)
	case !c.measuredRoom().admits(p.adds) && c.size.fresh(c.h.Now(), c.applied):
		c.refuseFull(p)
	default:
		p.heldAt = c.applied
		c.held = append(c.held, p)
	}
}

// releaseHeld decides the proposals for which a recent enough measurement has arrived.
func (c *Controller) releaseHeld() {
	for ; len(c.held) > 0 && c.held[0].heldAt <= c.size.index; c.held = c.held[1:] {
		if p := c.held[0]; !c.leads.Load() || c.measuredRoom().admits(p.adds) {
			c.proposeOrFail(p)
		} else {
			c.refuseFull(p)
		}
	}
}

func (c *Controller) proposeOrFail(p *proposal) {
	if err := c.propose(p); err != nil {
		p.future.Complete(nil, err)
	}
}

func (c *Controller) refuseFull(p *proposal) {
	probe.Hit(probe.ControllerFull)
	r := c.measuredRoom()
	p.future.Complete(&metadatapb.Result{
		Index: c.applied, Refusal: metadatapb.Refusal_REFUSAL_FULL,
		Detail: fmt.Sprintf("the controllers have %d bytes of metadata and room for %d: %s", r.used, r.most, c.remedy()),
	}, nil)
}
