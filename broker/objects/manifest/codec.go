package manifest

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/fieldcodec"
)

// A stored manifest is a fixed prefix, a header and pages; docs/internals/format/manifest.md has the layout. The header
// lists the children and locates the pages. A page lists the extents (runs of offsets, and checkpoints) of consecutive
// streams and has its own checksum, so a reader can fetch and verify one stream's page alone.

const (
	magic      = "weir.man"
	version    = 1
	prefixSize = 20       // 8 bytes of magic, then version, header size and header checksum, 4 bytes each
	pageTarget = 16 << 10 // a page ends with the stream that takes it past this size

	flagManifest = 1
	flagPurge    = 2
)

// ErrCorrupt is wrapped by errors about a manifest that is missing or cannot be decoded.
var ErrCorrupt = errors.New("manifest is missing or corrupt")

// Child is an object that a manifest owns. The fields mean the same as in metadata.Root.
type Child struct {
	ID       metadata.ObjectID
	Size     uint64
	CRC      uint32
	Payload  uint64
	Manifest bool
	Purge    bool
}

// ChildOf describes a root as a child.
func ChildOf(r metadata.Root) Child {
	return Child{ID: r.ID, Size: r.Size, CRC: r.CRC, Payload: r.Payload, Manifest: r.Manifest, Purge: r.Purge}
}

// Manifest is the content of one manifest.
type Manifest struct {
	Children []Child
	Extents  []metadata.Extent // by stream, leader epoch and sort offset; each is in one of Children
}

// header is what a reader needs to find the page of a stream.
type header struct {
	children []Child
	pages    []page
}

type page struct {
	firstStream    uint64
	position, size uint64
	crc            uint32
}

// Checksum returns the CRC-32C of p.
func Checksum(p []byte) uint32 { return crc32.Checksum(p, crc32.MakeTable(crc32.Castagnoli)) }

func appendNumbers(p []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		p = binary.AppendUvarint(p, n)
	}
	return p
}

func appendID(p []byte, id metadata.ObjectID) []byte {
	return appendNumbers(p, uint64(id.Broker), uint64(id.Epoch), id.Seq)
}

// Encode returns the bytes to store under id.
func (m Manifest) Encode(id metadata.ObjectID) []byte {
	head := appendNumbers(appendID(nil, id), uint64(len(m.Children)))
	ordinals := make(map[metadata.ObjectID]uint64, len(m.Children))
	for i, c := range m.Children {
		ordinals[c.ID] = uint64(i)
		var flags uint64
		if c.Manifest {
			flags |= flagManifest
		}
		if c.Purge {
			flags |= flagPurge
		}
		head = appendNumbers(appendID(head, c.ID), c.Size, uint64(c.CRC), c.Payload, flags)
	}
	var body []byte
	first, pageStart := 0, 0
	for i, x := range m.Extents {
		body = appendNumbers(body, x.Stream, uint64(x.LeaderEpoch), uint64(x.Start), uint64(x.End-x.Start),
			uint64(x.MaxTimestamp), x.Bytes, ordinals[x.Object])
		if p := body[pageStart:]; i+1 == len(m.Extents) || len(p) >= pageTarget && m.Extents[i+1].Stream != x.Stream {
			head = appendNumbers(head, m.Extents[first].Stream, uint64(len(p)), uint64(Checksum(p)))
			first, pageStart = i+1, len(body)
		}
	}
	out := append(make([]byte, 0, prefixSize+len(head)+len(body)), magic...)
	for _, n := range []uint32{version, uint32(len(head)), Checksum(head)} {
		out = binary.LittleEndian.AppendUint32(out, n)
	}
	return append(append(out, head...), body...)
}

// Decode verifies and decodes the whole manifest stored under id.
func Decode(id metadata.ObjectID, p []byte) (Manifest, error) {
	h, err := decodeHeader(id, p, uint64(len(p)))
	if err != nil {
		return Manifest{}, err
	}
	m, err := h.decodePages(p)
	if err != nil {
		return Manifest{}, err
	}
	return m, nil
}

// decodePages returns the content of the intact pages of the manifest p, and the error of the first corrupt page.
func (h *header) decodePages(p []byte) (m Manifest, first error) {
	m.Children = h.children
	for _, pg := range h.pages {
		before := len(m.Extents)
		err := h.decodePage(pg, p[pg.position:][:pg.size], func(x metadata.Extent, _ *Child) bool {
			m.Extents = append(m.Extents, x)
			return true
		})
		if err != nil {
			m.Extents, first = m.Extents[:before], cmp.Or(first, err)
		}
	}
	return m, first
}

func readID(r *fieldcodec.Reader) metadata.ObjectID {
	return metadata.ObjectID{
		Broker: int32(r.Unsigned(math.MaxInt32)), Epoch: int64(r.Unsigned(math.MaxInt64)), Seq: r.Unsigned(math.MaxInt64),
	}
}

// headerEnd returns where the header ends in a manifest of the given size that begins with p.
func headerEnd(p []byte, size uint64) (uint64, error) {
	if len(p) < prefixSize || string(p[:len(magic)]) != magic || binary.LittleEndian.Uint32(p[8:]) != version {
		return 0, fmt.Errorf("%w: wrong magic or version", ErrCorrupt)
	}
	end := prefixSize + uint64(binary.LittleEndian.Uint32(p[12:]))
	if end > size {
		return 0, fmt.Errorf("%w: the header ends at byte %d of %d", ErrCorrupt, end, size)
	}
	return end, nil
}

func decodeHeader(id metadata.ObjectID, p []byte, size uint64) (*header, error) {
	position, err := headerEnd(p, uint64(len(p)))
	if err != nil {
		return nil, err
	}
	head := p[prefixSize:position]
	if Checksum(head) != binary.LittleEndian.Uint32(p[16:]) {
		return nil, fmt.Errorf("%w: header checksum mismatch", ErrCorrupt)
	}
	r := fieldcodec.NewReader(head)
	if stored := readID(&r); stored != id {
		return nil, fmt.Errorf("%w: it was written as object %s", ErrCorrupt, stored)
	}
	h := &header{}
	for n := r.Unsigned(position); n > 0 && !r.Failed(); n-- {
		c := Child{ID: readID(&r), Size: r.Unsigned(math.MaxInt64), CRC: uint32(r.Unsigned(math.MaxUint32))}
		c.Payload = r.Unsigned(math.MaxUint64)
		flags := r.Unsigned(flagManifest | flagPurge)
		c.Manifest, c.Purge = flags&flagManifest != 0, flags&flagPurge != 0
		h.children = append(h.children, c)
	}
	for r.More() {
		pg := page{firstStream: r.Unsigned(math.MaxUint64), position: position, size: r.Unsigned(size - position)}
		pg.crc = uint32(r.Unsigned(math.MaxUint32))
		position += pg.size
		h.pages = append(h.pages, pg)
	}
	if r.Failed() || position != size || len(h.children) == 0 {
		return nil, fmt.Errorf("%w: malformed header", ErrCorrupt)
	}
	return h, nil
}

func (pg page) verify(p []byte) error {
	if Checksum(p) != pg.crc {
		return fmt.Errorf("%w: checksum mismatch in the page at byte %d", ErrCorrupt, pg.position)
	}
	return nil
}

// decodePage visits the extents of a page, which are in the order of their streams, until visit returns false. After an
// error, what was visited must be discarded.
func (h *header) decodePage(pg page, p []byte, visit func(metadata.Extent, *Child) bool) error {
	if err := pg.verify(p); err != nil {
		return err
	}
	r := fieldcodec.NewReader(p)
	for r.More() {
		x := metadata.Extent{Stream: r.Unsigned(math.MaxUint64), LeaderEpoch: int32(r.Unsigned(math.MaxInt32))}
		x.Start = int64(r.Unsigned(math.MaxInt64))
		x.End = x.Start + int64(r.Unsigned(uint64(math.MaxInt64-x.Start)))
		x.MaxTimestamp = int64(r.Unsigned(math.MaxUint64))
		x.Bytes = r.Unsigned(math.MaxUint64)
		child := &h.children[r.Unsigned(uint64(len(h.children)-1))]
		x.Object = child.ID
		if !visit(x, child) {
			break
		}
	}
	if r.Failed() {
		return fmt.Errorf("%w: malformed page at byte %d", ErrCorrupt, pg.position)
	}
	return nil
}
