package scrub

import (
	"hash/crc32"

	"github.com/weirmq/weir/broker/objects/manifest"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/wal/stream"
)

// content is what a pass keeps of the bytes of an object that it has read so far.
type content struct {
	object  manifest.Child
	sum     uint32
	outline stream.Outline // unused for a manifest, whose checksum does depend on all of it
}

func newContent(o manifest.Child) content {
	return content{object: o, outline: stream.NewOutline(int64(o.Size))}
}

func (c *content) add(p []byte) {
	c.sum = crc32.Update(c.sum, crc32.MakeTable(crc32.Castagnoli), p)
	if !c.object.Manifest {
		c.outline.Add(p)
	}
}

// isCommitted reports whether the whole content is that which was committed under key.
func (p *pass) isCommitted(c *content, key string) bool {
	o := c.object
	if c.sum != o.CRC || o.Manifest {
		return c.sum == o.CRC
	}
	var extents []metadata.Extent // none for an object below a manifest
	p.cfg.Meta.Read(func(s *metadata.State) { extents = s.ExtentsIn(o.ID) })
	return c.outline.Check(key, int64(o.Size), runsOf(key, o.Size, extents)) == nil
}
