package fieldcodec

import (
	"bytes"
	"encoding/binary"
)

// Coder encodes or decodes. Encoding never writes to a field. After a decoding error the fields mean nothing.
type Coder struct {
	buf      []byte // written so far, or left to read
	decoding bool
	bad      bool
}

// NewEncoder returns a Coder that appends to buf.
func NewEncoder(buf []byte) *Coder { return &Coder{buf: buf} }

// NewDecoder returns a Coder that reads message.
func NewDecoder(message []byte) *Coder { return &Coder{buf: message, decoding: true} }

// Decoding reports whether c fills the fields.
func (c *Coder) Decoding() bool { return c.decoding }

// Encoded returns what an encoder has written.
func (c *Coder) Encoded() []byte { return c.buf }

// Complete reports whether a decoder has read its whole message without an error.
func (c *Coder) Complete() bool { return !c.bad && len(c.buf) == 0 }

// Require fails the decoding unless ok. An encoder ignores it.
func (c *Coder) Require(ok bool) {
	if !ok && c.decoding {
		c.bad, c.buf = true, nil
	}
}

// take returns the next n bytes of the message.
func (c *Coder) take(n int) []byte {
	c.Require(n >= 0 && n <= len(c.buf))
	if c.bad {
		return nil
	}
	taken := c.buf[:n:n]
	c.buf = c.buf[n:]
	return taken
}

// Integer is what Number codes.
type Integer interface {
	~int | ~int16 | ~int32 | ~int64 | ~uint8 | ~uint16 | ~uint32 | ~uint64
}

// Number codes an integer. Decoding fails if the value does not fit N.
func Number[N Integer](c *Coder, n *N) {
	if !c.decoding {
		c.buf = binary.AppendVarint(c.buf, int64(*n))
		return
	}
	v, size := binary.Varint(c.buf)
	c.Require(size > 0 && int64(N(v)) == v)
	if !c.bad {
		*n, c.buf = N(v), c.buf[size:]
	}
}

// Extension reports whether a message goes on with fields that older releases do not know. It codes nothing itself.
func (c *Coder) Extension(present *bool) bool {
	if c.decoding {
		*present = len(c.buf) > 0
	}
	return *present
}

// Flag codes a boolean as 0 or 1.
func (c *Coder) Flag(b *bool) {
	var n uint8
	if *b {
		n = 1
	}
	Number(c, &n)
	c.Require(n <= 1)
	if c.decoding {
		*b = n == 1
	}
}

// Fixed codes a field whose length both sides know.
func (c *Coder) Fixed(b []byte) {
	if c.decoding {
		copy(b, c.take(len(b)))
	} else {
		c.buf = append(c.buf, b...)
	}
}

// CopiedBytes codes nil as empty. Decoding copies, for callers that keep the field longer than the message.
func (c *Coder) CopiedBytes(b *[]byte) {
	n := len(*b)
	Number(c, &n)
	if c.decoding {
		*b = bytes.Clone(c.take(n))
	} else {
		c.buf = append(c.buf, *b...)
	}
}

// NullableBytes keeps nil apart from empty. What it decodes refers to the message.
func (c *Coder) NullableBytes(b *[]byte) {
	n := len(*b)
	if *b == nil {
		n = -1
	}
	Number(c, &n)
	if !c.decoding {
		c.buf = append(c.buf, *b...)
	} else if n != -1 {
		*b = c.take(n)
	}
}

// String codes a string after its length.
func (c *Coder) String(s *string) {
	n := len(*s)
	Number(c, &n)
	if c.decoding {
		*s = string(c.take(n))
	} else {
		c.buf = append(c.buf, *s...)
	}
}

// preallocatedMax bounds the elements that a decoder allocates on the word of a count, which may be corrupt.
const preallocatedMax = 1024

// List codes a count and the elements, each of which must take at least a byte. An empty list decodes as nil.
func List[E any](c *Coder, elements *[]E, element func(*Coder, *E)) {
	n := len(*elements)
	Number(c, &n)
	c.Require(n >= 0 && n <= len(c.buf))
	if c.decoding && n > 0 && !c.bad {
		*elements = make([]E, 0, min(n, preallocatedMax))
	}
	for i := 0; i < n && !c.bad; i++ {
		if c.decoding {
			*elements = append(*elements, *new(E))
		}
		element(c, &(*elements)[i])
	}
}

// Optional codes a flag, and the element unless it is nil.
func Optional[E any](c *Coder, p **E, element func(*Coder, *E)) {
	present := *p != nil
	c.Flag(&present)
	if !present {
		return
	}
	if c.decoding {
		*p = new(E)
	}
	element(c, *p)
}
