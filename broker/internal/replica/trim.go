package replica

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/window"
)

// trimsPerCommand keeps a TrimStreams command under 64 KiB.
const trimsPerCommand = 2000

// trim asks to raise the log start offset of an open partition, at most to its high watermark.
type trim struct {
	part          *Partition
	offset        int64
	configVersion uint64 // of the topic settings that allow it
	// firstTimestamp is that of the batch at offset, or 0. It tells a later leader how long the partition may be dormant.
	firstTimestamp int64
}

// entry returns the request to trim up to offset, which may be below x.offset.
func (x trim) entry(offset int64) *metadatapb.TrimEntry {
	e := &metadatapb.TrimEntry{
		Stream: uint64(x.part.ID), LeaderEpoch: x.part.Epoch, Offset: offset, ConfigVersion: x.configVersion,
	}
	if offset == x.offset {
		e.FirstTimestamp = x.firstTimestamp
	}
	return e
}

// trimmer raises log start offsets for retention and DeleteRecords. Metadata trims only up to a checkpoint (rule 36),
// so a trim beyond it takes an upload and a second attempt.
//
// A partition takes its new log start offset from metadata after the command is applied, never from the request. So a
// failover cannot bring back records that a client has seen as deleted. Any task may call apply. The uploads run in the
// task "broker.trim.upload", and mu guards only the request for one.
type trimmer struct {
	ps *Partitions

	mu           host.Mutex
	wake         host.Cond
	uploadWanted bool
}

func (t *trimmer) init(ps *Partitions) {
	t.ps = ps
	t.mu.Init(ps.h)
	t.wake.Init(ps.h, &t.mu)
}

// apply carries out as much of each trim as is uploaded, and reports whether any trim needs an upload for the rest.
// settingsVersion is that of the cluster settings that allow the trims, or 0 if they depend on none.
func (t *trimmer) apply(sc *host.Scope, trims []trim, settingsVersion uint64) (needsUpload bool, err error) {
	for chunk := range slices.Chunk(trims, trimsPerCommand) {
		cmd := &metadatapb.TrimStreams{SettingsVersion: settingsVersion}
		var limited []trim
		t.ps.meta.Read(func(s *metadata.State) {
			for _, x := range chunk {
				id := uint64(x.part.ID)
				offset := min(x.offset, s.TrimLimit(id))
				if offset < x.offset {
					limited = append(limited, x)
				}
				//guard:admit LeaderEpoch
				//guard:stays LeaderEpoch the metadata would skip the entry, but only after a round of Raft
				if v, ok := s.PartitionOf(id); ok && v.Owned && v.LeaderEpoch == x.part.Epoch && offset > v.LogStart {
					cmd.Entries = append(cmd.Entries, x.entry(offset))
				}
			}
		})
		for _, x := range limited {
			x.part.Stream.RequestCheckpoint(x.offset)
			needsUpload = true
		}
		if len(cmd.Entries) > 0 {
			doing := fmt.Sprintf("trim %d partitions", len(cmd.Entries))
			window.Enter(t.ps.h, window.TrimDecided)
			if _, err := session.Propose(sc, t.ps.meta, doing, metadata.NewCommand(cmd)); err != nil {
				if !errors.Is(err, metadata.ErrNoLeader) && !errors.Is(err, session.ErrRefused) {
					noteUnconfirmed(chunk, cmd)
				}
				return needsUpload, err
			}
			window.Enter(t.ps.h, window.TrimCommitted)
		}
		for _, x := range chunk {
			x.part.syncLogStart()
		}
	}
	return needsUpload, nil
}

// unconfirmedTrim is a trim whose outcome is unknown: metadata may still apply it, at any time.
type unconfirmedTrim struct {
	trim
	settingsVersion uint64
}

// noteUnconfirmed records the entries of cmd, whose outcome is unknown, so that the retention task proposes them again.
// The entries must be in the same order as trims.
func noteUnconfirmed(trims []trim, cmd *metadatapb.TrimStreams) {
	entries := cmd.GetEntries()
	for _, x := range trims {
		if len(entries) > 0 && entries[0].GetStream() == uint64(x.part.ID) {
			x.offset = entries[0].GetOffset()
			x.firstTimestamp = 0 // the repetition may have another offset
			x.part.addUnconfirmed(unconfirmedTrim{x, cmd.GetSettingsVersion()})
			entries = entries[1:]
		}
	}
}

// addUnconfirmed keeps the highest offset for each version of the settings.
func (p *Partition) addUnconfirmed(x unconfirmedTrim) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.wakeTask(retentionAgenda)
	for i := range p.unconfirmed {
		if u := &p.unconfirmed[i]; u.configVersion == x.configVersion && u.settingsVersion == x.settingsVersion {
			u.offset = max(u.offset, x.offset)
			return
		}
	}
	p.unconfirmed = append(p.unconfirmed, x)
}

func (p *Partition) takeUnconfirmed() []unconfirmedTrim {
	p.mu.Lock()
	defer p.mu.Unlock()
	taken := p.unconfirmed
	p.unconfirmed = nil
	if p.closed != nil {
		return nil
	}
	return taken
}

// confirm proposes the unconfirmed trims of parts again. Once metadata has answered the repetition, the original
// command can change nothing even if it arrives later: the trim is applied, or its settings are outdated for good. So
// the partition need not watch for the original.
func (t *trimmer) confirm(sc *host.Scope, parts []*Partition) (err error) {
	bySettings := map[uint64][]trim{}
	for _, p := range parts {
		for _, x := range p.takeUnconfirmed() {
			bySettings[x.settingsVersion] = append(bySettings[x.settingsVersion], x.trim)
		}
	}
	for _, version := range slices.Sorted(maps.Keys(bySettings)) {
		if err == nil {
			_, err = t.apply(sc, bySettings[version], version)
		}
		if err != nil {
			for _, x := range bySettings[version] {
				x.part.addUnconfirmed(unconfirmedTrim{x, version})
			}
		}
	}
	return err
}

// requestUpload starts an upload of everything that is durable now. It does not wait.
func (t *trimmer) requestUpload() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.uploadWanted = true
	t.wake.Signal()
}

// runUploads serves requestUpload in a task of its own, so that a client's timeout never cancels an upload.
func (t *trimmer) runUploads(sc *host.Scope) error {
	for t.awaitRequest(sc) == nil && !t.ps.sup.Draining() {
		_ = t.ps.storage.Engine.Flush(sc) // the engine logs failures, and trims read the outcome from metadata
	}
	return nil
}

func (t *trimmer) awaitRequest(sc *host.Scope) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	for !t.uploadWanted {
		if err := t.wake.Wait(sc, 0); err != nil {
			return err
		}
	}
	t.uploadWanted = false
	return sc.Err()
}

// syncLogStart copies the log start offset from metadata to an open partition. Clients only ever see offsets that
// metadata holds, so that no failover lowers one.
func (p *Partition) syncLogStart() {
	var v metadata.Partition
	p.ps.meta.Read(func(s *metadata.State) { v, _ = s.PartitionOf(uint64(p.ID)) })
	//guard:admit LeaderEpoch
	if v.LeaderEpoch == p.Epoch && p.raiseLogStart(v.LogStart) {
		p.Stream.Trimmed(v.LogStart)
	}
}

func (p *Partition) logStartOffset() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.log.LogStart()
}

func (p *Partition) raiseLogStart(offset int64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	before := p.log.LogStart()
	if moved, err := p.log.TrimTo(offset); err != nil || !moved {
		return false
	}
	p.ps.counters.TrimmedRecords.Add(offset - before)
	p.wakeTask(retentionAgenda) // the record that it waits for may be gone
	p.wakeLocked()
	return true
}
