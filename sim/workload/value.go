package workload

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"iter"

	"github.com/weirmq/weir/sim/check"
)

// A record's value is a token that can be found in raw bytes, then padding:
//
//	"W31R" | check.Value (8, big-endian) | its hash (4) | padding
//
// Protocols whose messages are text use a form of the same size:
//
//	"W31T" | base64 of the client (1), the sequence (4) and the hash (4) | padding
const tokenBytes = 16

const (
	tokenPrefix    = "W31"
	tokenMagic     = tokenPrefix + "R"
	textTokenMagic = tokenPrefix + "T"
)

// appendToken appends the token of v and pad bytes of padding.
func appendToken(dst []byte, v check.Value, pad int) []byte {
	dst = append(dst, tokenMagic...)
	dst = binary.BigEndian.AppendUint64(dst, uint64(v))
	dst = binary.BigEndian.AppendUint32(dst, tokenHash(v))
	return appendPadding(dst, pad)
}

// textToken is appendToken for the text form. The client's id must be below 256.
func textToken(v check.Value, pad int) string {
	fields := appendToken(nil, v, 0)[tokenBytes-textTokenFields:]
	return string(appendPadding(base64.RawURLEncoding.AppendEncode([]byte(textTokenMagic), fields), pad))
}

// textTokenFields is how many of a token's last bytes its text form encodes.
const textTokenFields = 9

func appendPadding(dst []byte, pad int) []byte {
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
	if len(b) < tokenBytes {
		return 0, false
	}
	switch string(b[:4]) {
	case tokenMagic:
	case textTokenMagic:
		var decoded [tokenBytes]byte
		if _, err := base64.RawURLEncoding.Decode(decoded[tokenBytes-textTokenFields:], b[4:tokenBytes]); err != nil {
			return 0, false
		}
		b = decoded[:]
	default:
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
		for rest := b; ; rest = rest[len(tokenPrefix):] {
			i := bytes.Index(rest, []byte(tokenPrefix))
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
