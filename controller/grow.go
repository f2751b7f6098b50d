package controller

import (
	"errors"
	"fmt"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/wal"
)

// grow moves the log into a larger ring: all that was read back is written to a new one beside it, and made durable,
// before that takes the old one's name. A start that dies on the way leaves the old one whole, and the next one begins
// anew. The volume's uuid stays, and with it the member's Raft id.
func (o *opened) grow(sc *host.Scope, cfg *Config, vol host.Volume, wcfg wal.Config) error {
	old := o.disk
	id := old.log.Identity()
	old.h.Secret(id.WAL[:])
	if err := old.log.Close(sc); err != nil {
		return fmt.Errorf("close the old log: %w", err)
	}
	if err := removeBirth(vol); err != nil {
		return err
	}
	if err := wal.Format(sc, old.h, vol, birthName, wcfg, id); err != nil {
		return err
	}
	wcfg.Dead = nil // who writes to it hears of it
	log, _, err := wal.Open(sc, old.h, vol, birthName, wcfg, wal.Expect{Cluster: id.Cluster})
	if err != nil {
		return err
	}
	d := &disklog{h: old.h, log: log, capacity: log.Stats().Capacity, every: cfg.SnapshotBytes, hard: old.hard}
	if err := errors.Join(d.copy(sc, o.replay), log.Close(sc)); err != nil {
		return fmt.Errorf("write the new log: %w", err)
	}
	if err := takeName(vol); err != nil {
		return err
	}
	probe.Hit(probe.ControllerGrown)
	old.h.Log().Info("copied the metadata log into a new ring", "from", old.capacity, "to", d.capacity)
	return nil
}

// copy writes down what another log said: the snapshot, or the membership that the cluster was born with; the entries
// behind it; and the newest membership, if that is later.
func (d *disklog) copy(sc *host.Scope, r *replay) error {
	st := &storage{base: r.st.base, baseTerm: r.st.baseTerm}
	from := uint64(0)
	switch {
	case r.snap != nil:
		from = r.snap.index
		if err := d.saveSnapshot(sc, st, *r.snap); err != nil {
			return err
		}
	case r.born != nil:
		if err := d.saveConf(sc, 0, r.born); err != nil {
			return err
		}
	}
	if len(r.st.entries) > 0 {
		if err := d.save(sc, st, r.st.entries, nil); err != nil {
			return err
		}
	} else if r.snap == nil && r.seen { // term and vote alone, which save would find unchanged
		if err := d.write(sc, []*draft{d.batch(nil)}); err != nil {
			return err
		}
	}
	if r.confAt > from {
		return d.saveConf(sc, r.confAt, r.conf)
	}
	return nil
}

// removeBirth removes a log that never got its name.
func removeBirth(vol host.Volume) error {
	if err := vol.Remove(birthName); err == nil {
		probe.Hit(probe.ControllerBornAgain)
	} else if !errors.Is(err, host.ErrNotExist) {
		return fmt.Errorf("remove %s, left by an interrupted start: %w", birthName, err)
	}
	return nil
}

// takeName gives the new log, which is complete and durable, the name under which it is looked for.
func takeName(vol host.Volume) error {
	if err := vol.Rename(birthName, logName); err != nil {
		return fmt.Errorf("rename to %s: %w", logName, err)
	}
	if err := vol.SyncDir(""); err != nil {
		return fmt.Errorf("sync the directory of %s: %w", logName, err)
	}
	return nil
}
