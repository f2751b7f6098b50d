package metadata

import (
	"math"
	"strconv"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// A running backup has a hold: an entity that keeps the collector from deleting whatever is destroyed after the hold
// began (rule 125).

const (
	holdKind    = metadatapb.EntityKind_ENTITY_KIND_BACKUP
	holdSince   = "since"    // the log index after which destroyed objects stay
	holdRenewal = "renewals" // changes with each renewal
)

// BackupHold is the hold of one backup.
type BackupHold struct {
	Name     string
	Since    uint64
	Renewals uint64
}

// Entity returns the stored form of h.
func (h BackupHold) Entity() *metadatapb.Entity {
	return NewEntity(holdKind, h.Name, []Config{
		{holdRenewal, strconv.FormatUint(h.Renewals, 10)}, {holdSince, strconv.FormatUint(h.Since, 10)},
	})
}

// Removal returns the entity that removes h.
func (h BackupHold) Removal() *metadatapb.Entity { return NewEntity(holdKind, h.Name, nil) }

// BackupHold returns a hold by name.
func (t *Entities) BackupHold(name string) (h BackupHold, found bool) {
	h.Name = name
	configs := t.Get(holdKind, name)
	for _, c := range configs {
		number, _ := strconv.ParseUint(c.Value, 10, 64) // 0 holds the most
		switch c.Key {
		case holdSince:
			h.Since = number
		case holdRenewal:
			h.Renewals = number
		}
	}
	return h, len(configs) > 0
}

// BackupHolds returns all holds by name.
func (t *Entities) BackupHolds() (holds []BackupHold) {
	for _, name := range t.Names(holdKind) {
		h, _ := t.BackupHold(name)
		holds = append(holds, h)
	}
	return holds
}

// heldAfter returns the log index after which no destroyed object may be deleted.
func (s *State) heldAfter() uint64 {
	index := uint64(math.MaxUint64)
	for _, h := range s.entities.BackupHolds() {
		index = min(index, h.Since)
	}
	return index
}

// dropBackupHolds removes the holds of a lost cluster, whose backups have ended with it.
func (t *Entities) dropBackupHolds(index uint64) {
	c := &metadatapb.AlterEntities{Version: t.version}
	for _, h := range t.BackupHolds() {
		c.Entities = append(c.Entities, h.Removal())
	}
	t.alter(c, index) // it has read the current version, so nothing conflicts
}
