package forward

import (
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/transfer"
)

// Admission bounds the memory of records that are read for clients: a reader reserves memory (a transfer.Hold) before
// it gets records. It cannot know their size in advance, so it tells the leader how much room it has. If the records
// are larger, the leader withholds them, which means that it sends only their size, and the reader asks again once it
// has reserved that much.

const (
	// freeBytesMax is the largest read that needs no admission, so that ordinary messages never wait for large ones.
	freeBytesMax = 16 << 10
	// readCopies is how often records are in memory on their way to a client: as they were read, and in its protocol.
	readCopies = 2
	// heldWaitMax bounds the long poll of a read that holds memory. Its records exist, and may only need loading.
	heldWaitMax = time.Second
	// decompressionsMax bounds the admitted reads that decompress at a time. The size of their records is not known until
	// they are decompressed.
	decompressionsMax = 2
)

// Admission is the memory in which a client's records are read.
type Admission struct {
	Hold   *transfer.Hold // of Deps.Responses; the caller releases it
	Beside int            // bytes of earlier records that the caller still has, and that Hold must cover too
	Until  host.Time      // ends a wait for memory
}

// NewHold returns an empty hold for an Admission whose records no connection has yet.
func (f *Forwarder) NewHold(owner string) *transfer.Hold { return f.deps.Responses.NewHold(owner, nil) }

func (f *Forwarder) freeBytes() int { return int(min(freeBytesMax, f.deps.Responses.Small())) }

// crowdedReadBytes is how much a reader asks for while its usual read finds no room. With its copies and its decoded
// form that is a small transfer, so a backlog of small messages flows while large ones wait.
func (f *Forwarder) crowdedReadBytes() int { return int(f.deps.Responses.Small()) / (4 * readCopies) }

// charge returns what an Admission must hold for records of so many bytes.
func (f *Forwarder) charge(a Admission, bytes int) int {
	if a.Beside+bytes <= f.freeBytes() {
		return 0
	}
	return readCopies * (a.Beside + bytes)
}

// Admit waits until an Admission has room for records of so many bytes, or fails with transfer.ErrNoRoom.
func (f *Forwarder) Admit(sc *host.Scope, a Admission, bytes int) error {
	charge := f.charge(a, bytes)
	return a.Hold.Resize(sc, a.Until, charge, charge)
}

// TryAdmit is Admit without a wait.
func (f *Forwarder) TryAdmit(a Admission, bytes int) bool {
	return a.Hold.TryResize(f.charge(a, bytes))
}

// AdmitRemote returns the memory for messages that another broker is to deliver, or nil if there is none by until.
//
// It waits for room in Deps.Responses, which slow consumers fill, but keeps only memory of Deps.Remote. The leader
// needs its own Deps.Responses to read the messages, so two brokers that both kept memory of Deps.Responses could wait
// for each other.
func (f *Forwarder) AdmitRemote(sc *host.Scope, owner string, bytes int, until host.Time) *transfer.Hold {
	remote := Admission{Hold: f.deps.Remote.NewHold(owner, nil), Until: until}
	response := Admission{Hold: f.NewHold(owner), Until: until}
	defer response.Hold.Release()
	if f.Admit(sc, remote, bytes) != nil || f.Admit(sc, response, bytes) != nil {
		remote.Hold.Release()
		return nil
	}
	return remote.Hold
}

// ReadAdmitted is Read within the memory of an Admission, for readers of which clients can start any number. A long
// poll at the end of the log holds no memory. If it finds more than freeBytes, the leader sends only the size, and the
// Reader asks again once that is admitted. With transfer.ErrNoRoom, ReadAdmitted still returns the bounds of the log.
func (r *Reader) ReadAdmitted(
	sc *host.Scope, a Admission, from Partition, offset int64, maxBytes int, wait time.Duration,
) (Fetched, error) {
	f := r.f
	if offset >= r.end { // otherwise it reads a backlog, whose next part is probably as large as the last
		r.expected = 0
	}
	for {
		room := max(r.expected, min(2*r.expected, maxBytes)) // more may have been appended by now
		if maxBytes > f.crowdedReadBytes() && !a.Hold.TryResize(f.charge(a, room)) {
			maxBytes = f.crowdedReadBytes()
			r.expected = 0
			continue
		}
		if err := f.Admit(sc, a, room); err != nil {
			return Fetched{Next: offset, Start: r.start, End: r.end}, err
		}
		if a.Hold.Bytes() > 0 {
			wait = min(wait, heldWaitMax)
		}
		request := readRequest{from: from, offset: offset, maxBytes: maxBytes, wait: wait, room: max(room, f.freeBytes())}
		got, withheld, err := r.readWithin(sc, request)
		if err != nil {
			return got, err
		}
		r.start, r.end = got.Start, got.End
		size := max(withheld, SizeOf(got.Records))
		// Records that turn out too large are dropped and read again. If readers kept them while they waited for memory,
		// every reader could hold records that are not counted.
		if withheld == 0 && a.Hold.TryResize(f.charge(a, size)) {
			r.expected = size
			return got, nil
		}
		r.expected = max(r.expected, size)
	}
}

// readWithin returns either records, or the size of those that the leader has withheld.
func (r *Reader) readWithin(sc *host.Scope, request readRequest) (got Fetched, withheld int, _ error) {
	response, err := r.call(sc, request)
	if err != nil {
		return got, 0, err
	}
	rest, err := cutNumbers(response, &got.Next, &got.Start, &got.End)
	if len(rest) == withheldBytes {
		var size int64
		_, err = cutNumbers(rest, &size)
		return got, int(max(size, 1)), err
	}
	if err == nil && hasCompressedBatch(rest) {
		if err := r.f.decompressions.Acquire(sc, 1); err != nil {
			return got, 0, err
		}
		defer r.f.decompressions.Release(1)
	}
	got, err = r.decode(response, request)
	return got, 0, err
}

func hasCompressedBatch(batches []byte) bool {
	for len(batches) > 0 {
		b, err := batch.Parse(batches)
		if err != nil {
			return false // decoding reports it
		}
		if b.Codec() != 0 {
			return true
		}
		batches = batches[b.Size():]
	}
	return false
}

// SizeOf estimates the memory of decoded records.
func SizeOf(records []batch.Record) (bytes int) {
	const recordBytes, headerBytes = 96, 40
	for i := range records {
		r := &records[i]
		bytes += recordBytes + len(r.Key) + len(r.Value)
		for _, h := range r.Headers {
			bytes += headerBytes + len(h.Key) + len(h.Value)
		}
	}
	return bytes
}
