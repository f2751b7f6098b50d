package workload

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"time"
	"uuid"

	"github.com/weirmq/weir/controller/journal"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/internal/zonalstores"
	"github.com/weirmq/weir/wal/objectwal"
)

// manifestMagic begins a manifest, docs/internals/format/manifest.md.
const manifestMagic = "weir.man"

// bucketCopy is a copy of the bucket, with what clients had been told and had asked for when it was taken. A restore is
// judged by nothing else.
type bucketCopy struct {
	at      host.Time
	begun   host.Time // of a weir backup, which has all that was acknowledged by then; see backup.go
	stopped bool      // every node had stopped cleanly
	damaged bool      // it has lost a manifest, a snapshot or data objects
	lost    []byte    // those data objects, one after the other
	lostNew bool      // the snapshot knows none of them
	objects map[string][]byte
	zonal   zonalstores.Backup
	acked   []ackedBatch
	streams map[check.Partition]uint64
	removed removals
	// messages must be in their queues for as long as a drill can take.
	messages []StoredMessage
}

// newBucketCopy copies the bucket. The ledger must have just been audited, which settles what retention has removed.
func newBucketCopy(c *Crowd, ledger *Ledger, stopped bool) *bucketCopy {
	return &bucketCopy{at: c.w.Now(), stopped: stopped, objects: copyBucket(c.w), acked: slices.Clone(ledger.acked),
		streams: ledger.streams, removed: c.removals(), messages: storedMessages(c, time.Hour), zonal: c.zonal.Backup()}
}

// requiredBy returns the time up to which an acknowledged change counts.
func (b *bucketCopy) requiredBy() int64 { return int64(cmp.Or(b.begun, b.at)) }

// isComplete reports whether nothing may be missing that was acknowledged by requiredBy.
func (b *bucketCopy) isComplete() bool { return b.stopped || b.isBackup() }

// copyBucket leaves out what the store has altered. Such an upload has failed, but scan would find its records.
func copyBucket(w *sim.World) map[string][]byte {
	objects := map[string][]byte{}
	for _, key := range w.Objects() {
		if !sim.IsAltered(w, key) {
			objects[key], _ = w.Object(key)
		}
	}
	return objects
}

// matchingKeys returns, in order, the keys of the objects that match.
func matchingKeys(objects map[string][]byte, match func(key string, b []byte) bool) []string {
	keys := slices.Sorted(maps.Keys(objects))
	return slices.DeleteFunc(keys, func(key string) bool { return !match(key, objects[key]) })
}

func isSnapshot(key string, _ []byte) bool {
	return strings.Contains(key, "/snapshots/0") && !strings.HasPrefix(key, journal.Prefix)
}

// damage may do three things that docs/operate/recovery.md says a restore survives: corrupt the newest of several
// snapshots, remove a manifest, and remove data objects.
func (b *bucketCopy) damage(rng *rand.Rand) {
	if rng.IntN(2) == 0 && !b.damaged && b.loseUnnoticeably() {
		return // any other damage would make the restore skip offsets anyway
	}
	if keys := matchingKeys(b.objects, isSnapshot); rng.IntN(3) == 0 && len(keys) > 1 && b.zonal.AllMarked() {
		b.corrupt(keys[len(keys)-1])
	}
	isManifest := func(_ string, data []byte) bool { return bytes.HasPrefix(data, []byte(manifestMagic)) }
	if keys := matchingKeys(b.objects, isManifest); rng.IntN(2) == 0 && len(keys) > 0 {
		delete(b.objects, pick(rng, keys...))
		b.damaged = true
	}
	if keys := b.onlyUploads(); rng.IntN(3) == 0 && len(keys) > 0 {
		b.lose(pick(rng, keys...))
	}
}

func (b *bucketCopy) lose(key string) {
	b.lost = slices.Concat(b.lost, b.objects[key])
	b.damaged = true
	delete(b.objects, key)
}

// loseUnnoticeably removes objects that only the lost metadata knew, without leaving a gap after the newest sequence
// that the snapshot has. Those are an upload that a later commit had overtaken, or else all uploads of a broker after
// its first new one. It reports whether there were any.
func (b *bucketCopy) loseUnnoticeably() bool {
	snapshot := newestSnapshot(b.objects)
	if snapshot == nil {
		return false
	}
	for _, x := range snapshot.Brokers() {
		keys, sequences := b.newUploads(snapshot, x)
		if !x.Live || len(keys) < 3 {
			continue
		}
		lost := keys[1:]
		if sequences[0] < x.Used {
			lost = keys[:1]
		}
		for _, key := range lost {
			b.lose(key)
		}
		b.lostNew = true
		return true
	}
	return false
}

// newUploads returns the keys and the ascending sequences of a broker's objects that a snapshot does not know yet.
func (b *bucketCopy) newUploads(snapshot *metadata.State, x metadata.Broker) (keys []string, sequences []uint64) {
	bySequence := map[uint64]string{}
	for _, key := range slices.Sorted(maps.Keys(b.objects)) {
		_, id, err := metadata.ParseKey(key)
		if err == nil && id.Epoch == x.Epoch && awaitsCommit(snapshot, id) {
			bySequence[id.Seq] = key
		}
	}
	sequences = slices.Sorted(maps.Keys(bySequence))
	for _, seq := range sequences {
		keys = append(keys, bySequence[seq])
	}
	return keys, sequences
}

func awaitsCommit(snapshot *metadata.State, id metadata.ObjectID) bool {
	if _, _, live := snapshot.Object(id); live || snapshot.Untracked(id) {
		return false
	}
	for _, d := range snapshot.Destroyed() {
		if d.ID == id {
			return false
		}
	}
	return true
}

// onlyUploads returns the keys of the data objects whose records are in no other. So none is a merge's leftover.
func (b *bucketCopy) onlyUploads() []string {
	keys := matchingKeys(b.objects, func(key string, _ []byte) bool {
		_, _, err := metadata.ParseKey(key)
		return err == nil
	})
	in := map[check.Value]string{}
	hasRecords, isCopied := map[string]bool{}, map[string]bool{}
	for _, key := range keys {
		for v := range tokens(b.objects[key]) {
			if other := in[v]; other != "" && other != key {
				isCopied[other] = true
				isCopied[key] = true
			}
			in[v] = key
			hasRecords[key] = true
		}
	}
	return slices.DeleteFunc(keys, func(key string) bool { return !hasRecords[key] || isCopied[key] })
}

// fallBackTo adds the snapshots of an earlier backup, as if their deletion had been lost, and corrupts the newer ones.
// The restore must then find all uploads, merges and deletions since by itself.
func (b *bucketCopy) fallBackTo(earlier *bucketCopy) {
	old := matchingKeys(earlier.objects, isSnapshot)
	if len(old) == 0 || !b.zonal.AllMarked() {
		return
	}
	for _, key := range matchingKeys(b.objects, isSnapshot) {
		b.corrupt(key)
	}
	for _, key := range old {
		b.objects[key] = earlier.objects[key]
	}
}

func (b *bucketCopy) corrupt(key string) {
	data := slices.Clone(b.objects[key])
	data[len(data)/2] ^= 1
	b.objects[key], b.damaged = data, true
}

// newestSnapshot returns the newest intact metadata snapshot among the objects, or nil.
func newestSnapshot(objects map[string][]byte) *metadata.State {
	for _, key := range slices.Backward(matchingKeys(objects, isSnapshot)) {
		if s, err := metadata.Restore(objects[key]); err == nil {
			return s
		}
	}
	return nil
}

// hasWholeWALs reports whether the backup proves that it has every acknowledged record: all brokers that ran are in the
// snapshot and write object WALs, no key is missing between others, and no WAL was trimmed after the snapshot.
func (b *bucketCopy) hasWholeWALs(snapshot *metadata.State) bool {
	keys := slices.Sorted(maps.Keys(b.zonal.AsOneBucket(b.objects)))
	cluster, _ := snapshot.Cluster()
	nextClaim := fmt.Sprintf("clusters/%s/epochs/%016x", cluster, snapshot.Progress().Epoch+1)
	whole := !b.damaged && !slices.ContainsFunc(keys, func(key string) bool {
		return path.Dir(key) == path.Dir(nextClaim) && key >= nextClaim
	})
	for _, id := range snapshot.Objects() {
		whole = whole && b.objects[id.Key(cluster)] != nil
	}
	wals, uploads := map[uuid.UUID][]uint64{}, map[int64][]uint64{}
	for _, key := range keys {
		if id, sequence, ok := objectwal.ParseKey(key); ok {
			wals[id] = append(wals[id], sequence)
		} else if _, id, err := metadata.ParseKey(key); err == nil {
			uploads[id.Epoch] = append(uploads[id.Epoch], id.Seq)
		}
	}
	writers := map[int32]bool{}
	for _, w := range snapshot.WALs() {
		if w.State != metadatapb.WalState_WAL_STATE_RELEASED {
			open := w.OfObjects() && w.State == metadatapb.WalState_WAL_STATE_OPEN
			whole = whole && open && len(wals[w.ID]) > 0 && consecutiveFrom(wals[w.ID], wals[w.ID][0]) &&
				uint64(objectwal.Position(slices.Max(wals[w.ID])+1)) >= w.Durable
			// Before the first upload nothing was trimmed, so a first key that is absent is missing too.
			if len(uploads[w.HolderEpoch]) == 0 && w.Trim == 0 {
				whole = whole && wals[w.ID][0] == 0
			}
			whole = whole && uint64(objectwal.Position(wals[w.ID][0])) <= w.Trim
			writers[w.Broker] = true
		}
	}
	for _, x := range snapshot.Brokers() {
		whole = whole && (!x.Live || writers[x.ID] && b.hasEveryNewUpload(snapshot, x))
	}
	return whole
}

// hasEveryNewUpload reports whether the backup has each object that a broker can have committed between the snapshot
// and its newest upload.
func (b *bucketCopy) hasEveryNewUpload(snapshot *metadata.State, x metadata.Broker) bool {
	_, sequences := b.newUploads(snapshot, x)
	if len(sequences) == 0 {
		return true
	}
	for seq := x.Low; seq < slices.Max(sequences); seq++ {
		id := metadata.ObjectID{Broker: x.ID, Epoch: x.Epoch, Seq: seq}
		if !slices.Contains(sequences, seq) && awaitsCommit(snapshot, id) {
			return false
		}
	}
	return true
}

// consecutiveFrom reports whether the numbers from first on leave none out.
func consecutiveFrom(numbers []uint64, first uint64) bool {
	numbers = slices.DeleteFunc(slices.Clone(numbers), func(n uint64) bool { return n < first })
	return len(numbers) == 0 || slices.Max(numbers)-first+1 == uint64(len(numbers))
}

// contents is what the bytes of a backup show to be restorable.
type contents struct {
	values   map[check.Value]bool
	uploaded map[check.Value]bool // the values that are in a data object, and not only in a WAL
	commits  map[int64]bool       // committed offsets of the judged topic; no two commits have the same one
}

// scan searches the data objects, and the object WALs that the snapshot knows.
func (b *bucketCopy) scan(snapshot *metadata.State, topicID [16]byte) contents {
	found := contents{values: map[check.Value]bool{}, uploaded: map[check.Value]bool{}, commits: map[int64]bool{}}
	fenced := map[uuid.UUID]bool{} // nothing behind a tombstone was acknowledged
	objects := b.zonal.AsOneBucket(b.objects)
	whole := b.hasWholeWALs(snapshot)
	acknowledgedIn := b.acknowledgedWALs()
	for _, key := range slices.Sorted(maps.Keys(objects)) {
		data := objects[key]
		id, _, isWAL := objectwal.ParseKey(key)
		if isWAL {
			fenced[id] = fenced[id] || isTombstone(data)
			if w, known := snapshot.WAL(id); !known || w.Opened == 0 || fenced[id] {
				continue
			}
		} else if _, _, err := metadata.ParseKey(key); err != nil {
			continue
		}
		for v := range tokens(data) {
			if in, known := acknowledgedIn[v]; !isWAL || !known || in == id {
				found.values[v] = true
			}
			if !isWAL {
				found.uploaded[v] = true
			}
		}
		// In a WAL, the state with which a coordinator opened has commits too, whose own records may be lost.
		if !isWAL || whole {
			found.markCommits(data, topicID, true)
		}
	}
	// An object WAL may still have what was lost, but a restore reads it only from the last upload on.
	for v := range tokens(b.lost) {
		found.values[v] = false
	}
	found.markCommits(b.lost, topicID, false)
	return found
}

// acknowledgedWALs returns the WAL that held each record when it was acknowledged, where that is known. A copy in any
// other WAL is from a producer's failed attempt, and a restore must ignore it.
func (b *bucketCopy) acknowledgedWALs() map[check.Value]uuid.UUID {
	wals := map[check.Value]uuid.UUID{}
	for _, batch := range b.acked {
		for _, v := range batch.values {
			if batch.wal != uuid.Nil() {
				wals[v] = batch.wal
			}
		}
	}
	return wals
}

func (c contents) markCommits(object []byte, topicID [16]byte, restorable bool) {
	// In docs/internals/format/group-log.md, a topic id is followed by the partition and the offset.
	for _, rest := range bytes.Split(object, topicID[:])[1:] {
		if _, n := binary.Varint(rest); n > 0 {
			offset, _ := binary.Varint(rest[n:])
			c.commits[offset] = restorable
		}
	}
}

// isTombstone reads the flag of a WAL object, docs/internals/format/objectwal.md.
func isTombstone(object []byte) bool {
	const flagsAt = 12
	return len(object) > flagsAt && object[flagsAt]&1 != 0
}
