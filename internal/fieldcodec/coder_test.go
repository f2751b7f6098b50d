package fieldcodec

import (
	"encoding/hex"
	"testing"

	"github.com/stretchr/testify/require"
)

type sample struct {
	number           int16
	flag             bool
	id               [2]byte
	copied, nullable []byte
	names            []string
	optional         *uint8
}

func codeSample(c *Coder, s *sample) {
	Number(c, &s.number)
	c.Flag(&s.flag)
	c.Fixed(s.id[:])
	c.CopiedBytes(&s.copied)
	c.NullableBytes(&s.nullable)
	List(c, &s.names, (*Coder).String)
	Optional(c, &s.optional, Number)
}

func encode(s sample) []byte {
	c := NewEncoder(nil)
	codeSample(c, &s)
	return c.Encoded()
}

func decode(message []byte) (s sample, ok bool) {
	c := NewDecoder(message)
	codeSample(c, &s)
	return s, c.Complete()
}

var full = sample{-2, true, [2]byte{7, 8}, []byte("a"), []byte("b"), []string{"c", ""}, new(uint8(3))}

func TestBytesAreStable(t *testing.T) {
	for _, c := range []struct {
		value sample
		want  string
	}{
		{full, "030207080261026204026300" + "0206"},
		{sample{copied: []byte{}}, "0000000000010000"},
		{sample{copied: []byte{}, nullable: []byte{}}, "0000000000000000"},
	} {
		message := encode(c.value)
		require.Equal(t, c.want, hex.EncodeToString(message))
		got, ok := decode(message)
		require.True(t, ok)
		require.Equal(t, c.value, got)
	}
}

func TestOnlyCopiedBytesOutliveTheMessage(t *testing.T) {
	message := encode(full)
	got, _ := decode(message)
	clear(message)
	require.Equal(t, []byte("a"), got.copied)
	require.Equal(t, []byte{0}, got.nullable)
}

func TestMalformedMessagesAreRefused(t *testing.T) {
	for name, text := range map[string]string{
		"a number too large for its field": "80800400000000010000",
		"a flag of 2":                      "0004000000010000",
		"a negative length":                "0000000001010000",
		"a negative count":                 "0000000000010100",
		"a count beyond the message":       "0000000000017e00",
		"a trailing byte":                  "000000000001000000",
	} {
		message, err := hex.DecodeString(text)
		require.NoError(t, err)
		_, ok := decode(message)
		require.False(t, ok, name)
	}
	message := encode(full)
	for n := range message {
		_, ok := decode(message[:n])
		require.False(t, ok, "cut to %d bytes", n)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(encode(full))
	f.Fuzz(func(t *testing.T, message []byte) {
		if first, ok := decode(message); ok {
			second, ok := decode(encode(first))
			require.True(t, ok)
			require.Equal(t, first, second)
		}
	})
}
