package delivery

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"

	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/internal/fieldcodec"
)

// Commands, results and snapshots are all encoded as frames (docs/internals/format/share-state.md). A frame begins with
// frameHead bytes: the magic byte, the version, the Kind, a zero, and the length of the body as a big-endian uint32.
// The body follows, mostly as varints. The frame ends with the CRC-32C of all that, in frameTail bytes.

// Key names a topic partition.
type Key struct {
	Topic     [16]byte
	Partition int32
}

func (k Key) compare(other Key) int {
	return cmp.Or(bytes.Compare(k.Topic[:], other.Topic[:]), cmp.Compare(k.Partition, other.Partition))
}

// Entry is the stored state of a share-partition, or a change to it.
type Entry struct {
	Key
	LeaderEpoch int32
	StateEpoch  uint64
	Sequence    uint64 // orders the writes within a state epoch
	queue.Progress
}

// started reports whether a stored entry has a start offset. An entry without one only marks the last partition that
// its topic had when the group subscribed (see start.go).
func (e *Entry) started() bool { return e.StateEpoch != 0 }

// Kind is the type of a frame.
type Kind uint8

const (
	KindUpdate       Kind = 1 // loads the entries without a state epoch, and writes the others
	KindReset        Kind = 2
	KindDeleteTopics Kind = 3 // from one group
	KindDeleteGroup  Kind = 4
	kindForgetTopics Kind = 5 // in all groups
	KindSubscribe    Kind = 6 // from feature level 6; see start.go

	// From feature level 6; see queue_store.go.
	kindQueueLoad   Kind = 7
	kindQueueWrite  Kind = 8
	kindQueueCreate Kind = 9
	kindQueueDelete Kind = 10

	// These are never in the log.
	kindSnapshot    Kind = 16
	KindQuery       Kind = 17
	kindResults     Kind = 18
	kindQueueResult Kind = 19
)

// Command is a record of the log, and a request to its owner.
type Command struct {
	Kind    Kind
	Group   string
	limit   uint64 // the most bytes that the store may have; logged, so that replay does not depend on configuration
	Entries []Entry
}

// Verdict is what became of an entry of a command. Fenced refuses an outdated load or write, Full an entry for which
// the store has no room, Absent one whose subject does not exist, and NoGroup one of a group that does not exist.
type Verdict uint8

const (
	Applied Verdict = iota
	Fenced
	Full
	Absent
	NoGroup
	overLimit // the tenant has too many groups; only in a response to a queue's command
)

// Result is the owner's response to one entry of a command. The result of a load carries the stored state.
type Result struct {
	Verdict Verdict
	Entry
	ledger *queue.Ledger // of a kindQueueLoad
}

const (
	frameMagic   = 'S'
	frameVersion = 1
	// extendedVersion has keys and summaries in the state of queues, and needs feature level 7.
	extendedVersion = 2
	// labelledVersion adds the labels of queue groups, and needs feature level 8.
	labelledVersion = 3
	// clockedVersion adds the writer's clock to the deadlines of queues and their groups, and needs feature level 9.
	clockedVersion = 4
	frameHead      = 8
	frameTail      = 4
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	errCorrupt = errors.New("corrupt share group state")
)

func beginFrame(k Kind) []byte { return []byte{frameMagic, frameVersion, byte(k), 0, 0, 0, 0, 0} }

// extendIf raises the version of a frame to extendedVersion if extended is set. Call it before appending any state of
// queues, whose encoding depends on the version.
func extendIf(extended bool, frame []byte) []byte {
	if extended {
		frame[1] = max(frame[1], extendedVersion)
	}
	return frame
}

func isExtended(frame []byte) bool { return frame[1] >= extendedVersion }

// labelIf is extendIf for labelledVersion.
func labelIf(labelled bool, frame []byte) []byte {
	if labelled {
		frame[1] = max(frame[1], labelledVersion)
	}
	return frame
}

func isLabelled(frame []byte) bool { return frame[1] >= labelledVersion }

// clockIf is extendIf for clockedVersion.
func clockIf(clocked bool, frame []byte) []byte {
	if clocked {
		frame[1] = clockedVersion
	}
	return frame
}

func isClocked(frame []byte) bool { return frame[1] >= clockedVersion }

func endFrame(p []byte) []byte {
	binary.BigEndian.PutUint32(p[4:], uint32(len(p)-frameHead))
	return binary.BigEndian.AppendUint32(p, crc32.Checksum(p, castagnoli))
}

// openFrame checks that p is exactly one frame, and returns its kind and a reader of its body.
func openFrame(p []byte) (Kind, *reader, error) {
	if len(p) < frameHead+frameTail || p[0] != frameMagic || p[3] != 0 {
		return 0, nil, fmt.Errorf("%w: no frame header", errCorrupt)
	}
	if p[1] < frameVersion || p[1] > clockedVersion {
		return 0, nil, fmt.Errorf("%w: it has version %d, this build supports %d", errCorrupt, p[1], clockedVersion)
	}
	end := len(p) - frameTail
	if int64(binary.BigEndian.Uint32(p[4:])) != int64(end-frameHead) ||
		crc32.Checksum(p[:end], castagnoli) != binary.BigEndian.Uint32(p[end:]) {
		return 0, nil, fmt.Errorf("%w: wrong length or checksum", errCorrupt)
	}
	r := &reader{
		Reader:   fieldcodec.NewReader(p[frameHead:end]),
		extended: isExtended(p), labelled: isLabelled(p), clocked: isClocked(p),
	}
	return Kind(p[2]), r, nil
}

func appendString(p []byte, s string) []byte {
	return append(binary.AppendUvarint(p, uint64(len(s))), s...)
}

func (e *Entry) appendTo(p []byte) []byte {
	p = append(p, e.Topic[:]...)
	for _, n := range [...]uint64{
		uint64(e.Partition), uint64(e.LeaderEpoch), e.StateEpoch, e.Sequence, uint64(e.Floor), uint64(len(e.Runs)),
	} {
		p = binary.AppendUvarint(p, n)
	}
	for _, r := range e.Runs {
		p = binary.AppendVarint(binary.AppendUvarint(p, uint64(r.Length)), int64(r.Deliveries))
	}
	return p
}

// Size is an upper bound of the encoding that does not grow with offsets and epochs, so that a share-partition without
// runs can always be written.
func (e *Entry) Size() uint64 {
	const fixed = 16 + 2*binary.MaxVarintLen32 + 4*binary.MaxVarintLen64
	var buf [2 * binary.MaxVarintLen64]byte
	n := fixed
	for _, r := range e.Runs {
		n += len(binary.AppendVarint(binary.AppendUvarint(buf[:0], uint64(r.Length)), int64(r.Deliveries)))
	}
	return uint64(n)
}

func appendEntries(p []byte, entries []Entry) []byte {
	p = binary.AppendUvarint(p, uint64(len(entries)))
	for i := range entries {
		p = entries[i].appendTo(p)
	}
	return p
}

// Encode returns the frame of c, for the log or for another broker.
func (c *Command) Encode() []byte {
	p := binary.AppendUvarint(appendString(beginFrame(c.Kind), c.Group), c.limit)
	return endFrame(appendEntries(p, c.Entries))
}

// DecodeCommand undoes Command.Encode.
func DecodeCommand(p []byte) (Command, error) {
	k, r, err := openFrame(p)
	if err != nil {
		return Command{}, err
	}
	r.Require(k >= KindUpdate && k <= KindSubscribe || k == KindQuery)
	c := Command{Kind: k, Group: r.Text(), limit: r.Unsigned(math.MaxUint64), Entries: r.entries()}
	return c, r.finish()
}

// EncodeResults returns the response that Service.Call expects.
func EncodeResults(results []Result) []byte {
	p := beginFrame(kindResults)
	for i := range results {
		p = results[i].appendTo(append(p, byte(results[i].Verdict)))
	}
	return endFrame(p)
}

func decodeResults(p []byte) (results []Result, _ error) {
	k, r, err := openFrame(p)
	if err != nil {
		return nil, err
	}
	r.Require(k == kindResults)
	for r.More() {
		results = append(results, Result{Verdict: Verdict(r.Unsigned(uint64(NoGroup))), Entry: r.entry()})
	}
	if err := r.finish(); err != nil {
		return nil, err
	}
	return results, nil
}

// reader takes fields off a frame's body. It knows the frame's version, which decides what fields there are.
type reader struct {
	fieldcodec.Reader
	extended bool
	labelled bool
	clocked  bool
}

func (r *reader) entry() (e Entry) {
	copy(e.Topic[:], r.Bytes(len(e.Topic)))
	e.Partition, e.LeaderEpoch = int32(r.Unsigned(math.MaxInt32)), int32(r.Unsigned(math.MaxInt32))
	e.StateEpoch, e.Sequence = r.Unsigned(math.MaxUint64), r.Unsigned(math.MaxUint64)
	e.Floor = int64(r.Unsigned(queue.MaxOffset))
	for n := r.Count(); n > 0 && !r.Failed(); n-- {
		length, zigzag := r.Unsigned(queue.MaxOffset), r.Unsigned(math.MaxUint16)
		e.Runs = append(e.Runs, queue.Run{Length: int64(length), Deliveries: int16(zigzag>>1) ^ -int16(zigzag&1)})
	}
	r.Require(e.Valid())
	return e
}

func (r *reader) entries() (list []Entry) {
	for n := r.Count(); n > 0 && !r.Failed(); n-- {
		list = append(list, r.entry())
	}
	return list
}

func (r *reader) finish() error {
	if !r.Complete() {
		return fmt.Errorf("%w: malformed body", errCorrupt)
	}
	return nil
}
