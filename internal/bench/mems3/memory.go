package mems3

import (
	"encoding/base64"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
)

const (
	pageSize = 256 << 10
	slabSize = 64 << 20 // pages are mapped this many bytes at a time
	// heapMax is the largest remainder of an object that goes on the Go heap instead of taking a whole page.
	heapMax = pageSize / 4
	// MaxBytes is the most that the stores of one process hold. A load that writes more gets errors instead of taking the
	// machine's memory.
	MaxBytes = 12 << 30
)

var errFull = errors.New("the store's memory is full; shorten the run")

// pagePool has the memory of all stores in the process. It lies outside the Go heap, where gigabytes of objects would
// change the pace of the garbage collector for the clients. It is never unmapped, because the first use of a page costs
// more than the copy into it.
type pagePool struct {
	mu     sync.Mutex
	free   [][]byte
	mapped int64
}

var pool pagePool

// Reserve maps and touches memory in advance, so that the first run in a process is no slower than later ones.
func Reserve(bytes int64) error {
	pool.mu.Lock()
	defer pool.mu.Unlock()
	for pool.mapped < min(bytes, MaxBytes) {
		slab, err := pool.grow()
		if err != nil {
			return err
		}
		clear(slab)
	}
	return nil
}

// grow adds a slab to the free pages. The caller holds the mutex.
func (p *pagePool) grow() ([]byte, error) {
	if p.mapped >= MaxBytes {
		return nil, errFull
	}
	slab, err := syscall.Mmap(-1, 0, slabSize, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
	if err != nil {
		return nil, fmt.Errorf("map memory for objects: %w", err)
	}
	p.mapped += slabSize
	p.free = slices.AppendSeq(p.free, slices.Chunk(slab, pageSize))
	return slab, nil
}

// take returns a buffer of at most one page, with arbitrary content.
func (p *pagePool) take(size int64) ([]byte, error) {
	if size <= heapMax {
		return make([]byte, size), nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.free) == 0 {
		if _, err := p.grow(); err != nil {
			return nil, err
		}
	}
	page := p.free[len(p.free)-1]
	p.free = p.free[:len(p.free)-1]
	return page[:size], nil
}

func (p *pagePool) give(buffers [][]byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, b := range buffers {
		if cap(b) == pageSize {
			p.free = append(p.free, b[:pageSize])
		}
	}
}

// object is an immutable body. The bucket and each response that is sending it hold a reference, so that a delete
// cannot hand its pages to another object in the middle of a GET.
type object struct {
	size  int64
	pages [][]byte // all but the last are full
	refs  atomic.Int32
}

// readObject reads exactly size bytes. The caller owns the object's one reference.
func readObject(body io.Reader, size int64) (*object, error) {
	o := &object{size: size}
	o.refs.Store(1)
	for left := size; left > 0; left -= pageSize {
		page, err := pool.take(min(left, pageSize))
		if err == nil {
			o.pages = append(o.pages, page)
			_, err = io.ReadFull(body, page)
		}
		if err != nil {
			o.release()
			return nil, err
		}
	}
	return o, nil
}

func (o *object) release() {
	if o.refs.Add(-1) == 0 {
		pool.give(o.pages)
	}
}

// checksum returns the object's CRC32C as S3's header has it.
func (o *object) checksum() string {
	sum := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	for _, page := range o.pages {
		_, _ = sum.Write(page) // a hash never fails
	}
	return base64.StdEncoding.EncodeToString(sum.Sum(nil))
}

// slice returns the bytes from an offset to end or to the end of that page, whichever comes first.
func (o *object) slice(from, end int64) []byte {
	rest := o.pages[from/pageSize][from%pageSize:]
	return rest[:min(int64(len(rest)), end-from)]
}
