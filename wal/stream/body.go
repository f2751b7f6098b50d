package stream

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"io"
	"sync/atomic"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// body is the bytes of one object: a reader over slabs and the log, with only headers, index and footer of
// its own. It implements objectstore.Body.
type body struct {
	e      *Engine
	blocks []block
	chunks []chunk // one a block
	tail   []byte  // index and footer
	size   int64
	crc    uint32 // of all bytes

	// Set by the last reader; one reads at a time.
	err error // why it could not be read; not the store's fault

	readAt atomic.Int64 // the host.Time of the latest Read
}

// chunk is where the entries of one block are: in r's index or, for a checkpoint, in state.
type chunk struct {
	r       *rangeLog
	entries []entry
	state   []byte
}

// layout arranges the parts of a plan in blocks and fixes every byte but the entries' own.
func (e *Engine) layout(p *plan) *body {
	b := &body{e: e}
	for i := range p.parts {
		pt := &p.parts[i]
		for rest := pt.entries; len(rest) > 0; {
			n := blockRun(rest, e.cfg.BlockBytes)
			b.addData(pt.r, rest[:n:n])
			rest = rest[n:]
		}
		if pt.state != nil {
			b.add(block{stream: pt.r.st.id, epoch: pt.r.epoch, kind: blockCheckpoint, start: pt.end, end: pt.end, entries: 1},
				entryHeaderSize+len(pt.state), chunk{r: pt.r, state: pt.state})
		}
	}
	at := b.size
	b.tail = appendIndex(nil, b.blocks)
	f := footer{indexPos: at, indexLen: uint32(len(b.tail)), indexCRC: crc32.Checksum(b.tail, castagnoli),
		writer: e.cfg.Writer, seq: p.seq}
	b.tail = f.append(b.tail)
	b.size += int64(len(b.tail))
	b.crc = crc32.Update(b.crc, castagnoli, b.tail)
	return b
}

// blockRun returns how many of entries, at least one, make a block of at most limit bytes.
func blockRun(entries []entry, limit int) int {
	size := 0
	for i := range entries {
		if size += entryHeaderSize + int(entries[i].at.Len); size > limit && i > 0 {
			return i
		}
	}
	return len(entries)
}

func (b *body) addData(r *rangeLog, entries []entry) {
	bl := block{stream: r.st.id, epoch: r.epoch, kind: blockData, start: entries[0].base,
		end: entries[len(entries)-1].end(), entries: uint32(len(entries)), maxTs: minTimestamp}
	size := 0
	for i := range entries {
		size += entryHeaderSize + int(entries[i].at.Len)
		bl.maxTs = max(bl.maxTs, entries[i].maxTs)
	}
	b.add(bl, size, chunk{r: r, entries: entries})
}

func (b *body) add(bl block, size int, c chunk) {
	bl.position, bl.size = b.size, uint32(blockHeaderSize+size+crcSize)
	b.size += int64(bl.size)
	b.crc = crcAfterBlock(b.crc, bl.size)
	b.blocks = append(b.blocks, bl)
	b.chunks = append(b.chunks, c)
}

// Size implements objectstore.Body.
func (b *body) Size() int64 { return b.size }

// CRC32C is for objectstore.KnownCRC32C.
func (b *body) CRC32C() uint32 { return b.crc }

// Bulk marks the body for objectstore.IsBulk.
func (b *body) Bulk() bool { return !b.e.cfg.UseHeadroom }

// CanWait is for objectstore.CanWait.
func (b *body) CanWait() bool { return b.e.uploads.canWait() }

// Open implements objectstore.Body.
func (b *body) Open(sc *host.Scope) io.Reader {
	b.err = nil
	return &bodyReader{b: b, sc: sc, hold: slabRun{back: readBack{runs: b.chunks}}}
}

// bodyReader yields the object's bytes piece by piece: headers, entries, CRCs, and the tail. An entry in a slab is
// copied straight into the caller's buffers, over several calls if need be.
type bodyReader struct {
	b       *body
	sc      *host.Scope
	block   int          // being read; past the last one when the tail was yielded
	started bool         // the block's header was yielded
	entry   int          // being read in the block
	headed  bool         // the entry's header was yielded
	taken   int          // bytes of the entry that were yielded
	crc     uint32       // of the block so far
	dst     []byte       // what is left of the caller's buffer
	spill   bytes.Buffer // yielded bytes that did not fit
	head    [max(blockHeaderSize, entryHeaderSize)]byte
	hold    slabRun
}

// Read implements io.Reader.
func (r *bodyReader) Read(p []byte) (int, error) {
	defer r.hold.release() // a reader has no Close
	r.b.readAt.Store(int64(r.b.e.h.Now()))
	r.dst = p[copy(p, r.spill.Next(len(p))):]
	for len(r.dst) > 0 && r.block <= len(r.b.blocks) {
		if err := r.step(); err != nil {
			if r.sc.Err() == nil {
				r.b.err = err
				err = objectstore.Terminal(err) // put judges it; the store would only read again
			}
			return 0, err
		}
	}
	if len(p) > 0 && len(r.dst) == len(p) {
		return 0, io.EOF
	}
	return len(p) - len(r.dst), nil
}

// step yields the next piece: the current block's header, a part of an entry, or its CRC; at last the tail.
func (r *bodyReader) step() error {
	if r.block == len(r.b.blocks) {
		r.yield(r.b.tail)
		r.block++
		return nil
	}
	bl, c := &r.b.blocks[r.block], &r.b.chunks[r.block]
	switch {
	case !r.started:
		r.started, r.entry, r.crc = true, 0, 0
		clear(r.head[:])
		bl.putHeader(r.head[:blockHeaderSize])
		r.yield(r.head[:blockHeaderSize])
	case bl.kind == blockCheckpoint && r.entry == 0:
		r.header(entryHeader{base: bl.start, length: uint32(len(c.state)), epoch: bl.epoch})
		r.yield(c.state)
		r.entry++
	case r.entry == len(c.entries) || bl.kind == blockCheckpoint:
		r.yield(binary.LittleEndian.AppendUint32(r.head[:0], r.crc))
		r.block++
		r.started = false
	case !r.headed:
		en := &c.entries[r.entry]
		r.header(entryHeader{base: en.base, count: en.count, length: en.at.Len, maxTs: en.maxTs, epoch: bl.epoch})
		r.headed = true
	default:
		return r.entryBytes(c.r, &c.entries[r.entry])
	}
	return nil
}

// entryBytes yields what fits of an entry in a slab. Of any other it yields all the rest, so as to read it only once.
func (r *bodyReader) entryBytes(of *rangeLog, en *entry) error {
	return r.b.e.withEntry(r.sc, of, en, &r.hold, func(data []byte) {
		part := data[r.taken:]
		if r.hold.slab != nil && !en.split {
			part = part[:min(len(part), len(r.dst))]
		}
		r.yield(part)
		r.taken += len(part)
		if r.taken == len(data) {
			r.entry++
			r.headed, r.taken = false, 0
		}
	})
}

func (r *bodyReader) header(h entryHeader) {
	clear(r.head[:])
	h.put(r.head[:entryHeaderSize])
	r.yield(r.head[:entryHeaderSize])
}

// yield hands p out, and adds it to the block's CRC while it is in the processor's cache.
func (r *bodyReader) yield(p []byte) {
	n := copy(r.dst, p)
	r.dst = r.dst[n:]
	r.spill.Write(p[n:])
	r.crc = crc32.Update(r.crc, castagnoli, p)
}

// crcAfterBlock returns the CRC32C of an object's bytes up to the end of a block of size bytes, given that up to its
// start. The content does not matter: a block ends with its own CRC, which makes the CRC of the whole block a constant.
func crcAfterBlock(crc, size uint32) uint32 {
	const (
		blockResidue = 0x48674bc7
		oneByte      = 1 << 23 // the polynomial x^8, by which each further byte multiplies a CRC
	)
	for power := uint32(oneByte); size > 0; size >>= 1 {
		if size&1 != 0 {
			crc = multiplyCRC(crc, power)
		}
		power = multiplyCRC(power, power)
	}
	return crc ^ blockResidue
}

// multiplyCRC multiplies two polynomials modulo that of CRC32C. The highest bit is the coefficient of x^0.
func multiplyCRC(a, b uint32) (product uint32) {
	for ; a != 0; a <<= 1 {
		product ^= (a >> 31) * b
		b = b>>1 ^ (b&1)*crc32.Castagnoli
	}
	return product
}
