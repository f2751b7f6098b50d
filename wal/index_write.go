package wal

import (
	"encoding/binary"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

// indexWriter writes the index of the ring that its log writes. The commit task notes each durable frame; the task
// "wal.index" writes a page when a stretch is full. No commit waits for that: where both pages are still being written,
// a stretch has none. Close waits, and what was noted is written after a death too: the index is no part of the log. A
// nil indexWriter notes nothing.
type indexWriter struct {
	log   *Log
	file  host.File
	shape indexShape

	at    Position // the stretch that is being noted
	begun bool
	page  *indexPage // nil = this stretch gets none
	free  host.Queue[*indexPage]
	full  host.Queue[*indexPage]
}

// indexPage is a page in memory.
type indexPage struct {
	mem  []byte // aligned
	head pageHead
}

// indexPages are in memory for each log.
const indexPages = 2

// openIndexWriter makes the file of the index. Without room for it, or with any other error, the log does without.
func (l *Log) openIndexWriter(vol host.Volume, name string) {
	x := &indexWriter{log: l, shape: indexShapeOf(l.ring.capacity)}
	x.free.Init(l.h, indexPages)
	x.full.Init(l.h, indexPages)
	err := func() (err error) {
		for range indexPages {
			mem, err := l.h.Disk().Memory(x.shape.page())
			if err != nil {
				return err
			}
			x.free.TryPush(&indexPage{mem: mem})
		}
		if x.file, err = vol.Open(indexName(name), host.Create|host.Direct); err != nil {
			return err
		}
		return x.file.Resize(x.shape.size())
	}()
	if err != nil {
		x.leave("failed to create the index", err)
		return
	}
	l.index = x
}

// leave says why there is no index from here on, and closes its file.
func (x *indexWriter) leave(what string, err error) {
	if x.file != nil {
		_ = x.file.Close() // nothing in it is needed
	}
	if err != nil {
		probe.Hit(probe.WalIndexFailed)
		x.log.h.Log().Warn("wal: "+what+"; recovery of this WAL by another broker will take longer",
			"file", indexName(x.log.ring.name), "error", err)
	}
}

// note adds a durable frame, whose bytes are still in memory. It is the commit task's.
func (x *indexWriter) note(f *frame) {
	if x == nil {
		return
	}
	if at := x.shape.begin(f.pos); !x.begun || at != x.at {
		x.turn(at)
	}
	p := x.page
	if p == nil {
		return
	}
	if p.head.from == p.head.to {
		p.head = pageHead{wal: f.head.wal, epoch: f.head.epoch, from: f.pos, to: f.pos, chain: f.head.chain,
			heads: uint32(x.log.cfg.Heads), length: pageHeadSize}
	}
	if !p.add(f) { // many small entries: what comes behind them in this stretch is scanned
		probe.Hit(probe.WalIndexCrowded)
		x.send()
	}
}

// send gives the page that is being noted to the task, if it has a frame.
func (x *indexWriter) send() {
	switch p := x.page; {
	case p == nil:
		return
	case p.head.from == p.head.to:
		x.free.TryPush(p)
	default:
		x.full.TryPush(p)
	}
	x.page = nil
}

// turn gives what is noted to be written and begins with the stretch at.
func (x *indexWriter) turn(at Position) {
	x.send()
	x.at, x.begun = at, true
	if x.free.Len() == 0 {
		return
	}
	if p, err := x.free.Pop(nil); err == nil {
		p.head = pageHead{}
		x.page = p
	}
}

// add appends what the index keeps of f, and reports false where it does not fit.
func (p *indexPage) add(f *frame) bool {
	heads := int(p.head.heads)
	n := indexedFrame + len(f.entries)*entrySize + len(f.sums)*crcSize
	for i := range f.entries {
		n += headOf(&f.entries[i], heads)
	}
	if int(p.head.length)+n > len(p.mem) {
		return false
	}
	b, body, le := p.mem[p.head.length:], f.buf(), binary.LittleEndian
	le.PutUint32(b, uint32(f.size))
	le.PutUint32(b[4:], f.head.crc)
	le.PutUint32(b[8:], uint32(len(f.entries)))
	at := indexedFrame
	for i := range f.entries {
		e := &f.entries[i]
		e.encode(b[at : at+entrySize])
		at += entrySize
		at += copy(b[at:], body[e.off:int(e.off)+headOf(e, heads)])
	}
	for _, sum := range f.sums {
		le.PutUint32(b[at:], sum)
		at += crcSize
	}
	p.head.length += uint32(at)
	p.head.to = f.after()
	return true
}

// end lets the task write what it has and end. Called by the commit task when it ends.
func (x *indexWriter) end() {
	if x != nil {
		x.full.Close()
	}
}

// run is the task "wal.index".
func (x *indexWriter) run(sc *host.Scope) {
	defer x.log.done[2].Complete(struct{}{}, nil)
	for {
		p, err := x.full.Pop(sc)
		if err != nil { // closed and empty, or the scope has ended
			x.leave("", nil)
			return
		}
		p.head.seal(p.mem)
		n := alignUp(int(p.head.length), BlockSize)
		if _, err := x.file.WriteAt(p.mem[:n], x.shape.offset(p.head.from)); err != nil {
			x.leave("failed to write the index", err) // the pages are gone with it, so nothing more is noted
			return
		}
		x.free.TryPush(p)
	}
}
