package workload

import (
	"bytes"
	"encoding/binary"
	"iter"

	"github.com/weirmq/weir/check"
)

// A record's value is a token that can be found in raw bytes, then padding:
//
//	"W31R" | check.Value (8, big-endian) | its hash (4) | padding
const tokenBytes = 16

const tokenMagic = "W31R"

// appendToken appends the token of v and pad bytes of padding.
func appendToken(dst []byte, v check.Value, pad int) []byte {
	dst = append(dst, tokenMagic...)
	dst = binary.BigEndian.AppendUint64(dst, uint64(v))
	dst = binary.BigEndian.AppendUint32(dst, tokenHash(v))
	for pad > 0 {
		n := min(pad, len(padding))
		dst = append(dst, padding[:n]...)
		pad -= n
	}
	return dst
}

const padding = "abcdefghijklmnopqrstuvwxyzabcdefghijklmnopqrstuvwxyzabcdefghijklmnopqrstuvwxyz"

// parseToken returns the value that b begins with.
func parseToken(b []byte) (check.Value, bool) {
	if len(b) < tokenBytes || string(b[:4]) != tokenMagic {
		return 0, false
	}
	v := check.Value(binary.BigEndian.Uint64(b[4:]))
	return v, tokenHash(v) == binary.BigEndian.Uint32(b[12:])
}

// tokenHash tells a token from bytes that only begin like one, such as a torn one that ends in zeros.
func tokenHash(v check.Value) uint32 { return uint32(^v * 0x9E3779B97F4A7C15 >> 32) }

// tokens yields the values whose tokens lie in b.
func tokens(b []byte) iter.Seq[check.Value] {
	return func(yield func(check.Value) bool) {
		for rest := b; ; rest = rest[len(tokenMagic):] {
			i := bytes.Index(rest, []byte(tokenMagic))
			if i < 0 {
				return
			}
			rest = rest[i:]
			if v, ok := parseToken(rest); ok && !yield(v) {
				return
			}
		}
	}
}
