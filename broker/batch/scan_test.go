package batch

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

const testWindow = 1 << 20

// withPayload returns a batch that declares count records and has a valid CRC.
func withPayload(c Codec, count int32, payload []byte) Batch {
	b := Batch(append(make([]byte, HeaderSize), payload...))
	w := Builder{opt: Plain(), count: count}
	w.opt.Codec = c
	w.header(b)
	return b
}

func packed(t testing.TB, c Codec, records []byte) []byte {
	p, err := new(packer).pack(nil, c, records)
	require.NoError(t, err)
	return p
}

func encoded(records ...Record) []byte {
	var w Builder
	for _, r := range records {
		w.Add(r)
	}
	return w.records
}

func javaSnappy(records []byte, blockSize int) []byte {
	p := append(slices.Clone(xerialMagic), 0, 0, 0, 1, 0, 0, 0, 1)
	for chunk := range slices.Chunk(records, blockSize) {
		block := s2.EncodeSnappy(nil, chunk)
		p = append(binary.BigEndian.AppendUint32(p, uint32(len(block))), block...)
	}
	return p
}

// requireScanMatchesDecoder checks that b, which Scan accepted, decodes to the records that Scan saw.
func requireScanMatchesDecoder(t require.TestingT, b Batch, seen []RecordInfo) {
	d := NewDecoder(0)
	require.NoError(t, d.Open(b))
	var want []RecordInfo
	for r := (Record{}); d.Next(&r); {
		want = append(want, RecordInfo{int32(len(want)), r.Timestamp, d.RecordSize(), r.Key == nil})
	}
	require.NoError(t, d.Err())
	require.Equal(t, want, seen)
}

func scanAll(s *Scanner, b Batch) (seen []RecordInfo, err error) {
	_, err = s.Scan(b, testWindow, func(r RecordInfo) bool { seen = append(seen, r); return true })
	return seen, err
}

func TestScanAgreesWithDecoder(t *testing.T) {
	s := NewScanner(testWindow)
	rapid.Check(t, func(rt *rapid.T) {
		list := records().Draw(rt, "records")
		c := Codec(rapid.IntRange(0, int(Zstd)+1).Draw(rt, "codec"))
		var b Batch
		if c > Zstd { // small blocks split every field
			b = withPayload(Snappy, int32(len(list)), javaSnappy(encoded(list...), rapid.IntRange(1, 9).Draw(rt, "block")))
		} else {
			b = withPayload(c, int32(len(list)), packed(t, c, encoded(list...)))
		}
		seen, err := scanAll(s, b)
		require.NoError(rt, err)
		requireScanMatchesDecoder(rt, b, seen)
	})
}

func TestScanRejectsEveryTruncation(t *testing.T) {
	s, plain := NewScanner(testWindow), encoded(Record{Value: bytes.Repeat([]byte("ab"), 50)}, Record{})
	for c := None; c <= Zstd; c++ {
		payload := packed(t, c, plain)
		for n := range payload {
			_, err := scanAll(s, withPayload(c, 2, payload[:n]))
			require.ErrorIs(t, err, ErrPayload, "%v, %d of %d bytes", c, n, len(payload))
		}
		_, err := scanAll(s, withPayload(c, 2, payload))
		require.NoError(t, err, "the scanner is reusable after errors")
	}
}

func TestScanRejectsWhatJavaCannotDecompress(t *testing.T) {
	plain := encoded(Record{Value: []byte("aaaaaaaaa")})
	linked := packed(t, LZ4, plain)
	linked[4] &^= 0x20
	repeat := slices.Concat([]byte{byte(len(plain)), 6 << 2}, plain[:7], []byte{1, 1, 1, 0, 0, 0})
	decoded, err := s2.Decode(nil, repeat)
	require.NoError(t, err)
	require.Equal(t, plain, decoded)
	for name, b := range map[string]Batch{
		"linked LZ4 blocks":  withPayload(LZ4, 1, linked),
		"two LZ4 frames":     withPayload(LZ4, 1, append(packed(t, LZ4, plain[:4]), packed(t, LZ4, plain[4:])...)),
		"an S2 repeat":       withPayload(Snappy, 1, repeat),
		"a 256 MiB window":   withPayload(Zstd, 1, zstdStream(t, 256<<20, plain)),
		"a false block size": withPayload(Snappy, 1, []byte{0xff, 0xff, 0xff, 0x7f, 0, 0}),
	} {
		_, err := scanAll(NewScanner(testWindow), b)
		require.ErrorIs(t, err, ErrPayload, name)
	}
}

// zstdStream compresses as Java does, into a frame that declares a window and no size.
func zstdStream(t testing.TB, window int, parts ...[]byte) []byte {
	var out bytes.Buffer
	w, err := zstd.NewWriter(&out, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(min(window, 8<<20)))
	require.NoError(t, err)
	for _, p := range parts {
		_, err = w.Write(p)
		require.NoError(t, err)
		require.NoError(t, w.Flush())
	}
	require.NoError(t, w.Close())
	out.Bytes()[5] = byte(math.Log2(float64(window))-10) << 3
	return out.Bytes()
}

func TestScanNeedsOnlyTheWindowThatMatchesUse(t *testing.T) {
	noise := make([]byte, 64<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	near := encoded(Record{Value: slices.Concat(noise, noise)})
	far := encoded(Record{Value: slices.Concat(noise, make([]byte, 2*testWindow), noise)})
	highLevel := withPayload(Zstd, 1, zstdStream(t, 128<<20, near))
	seen, err := scanAll(NewScanner(testWindow), highLevel)
	require.NoError(t, err)
	requireScanMatchesDecoder(t, highLevel, seen)
	for _, b := range []Batch{
		withPayload(Zstd, 1, zstdStream(t, 128<<20, far)),
		withPayload(Zstd, 1, packed(t, Zstd, far)),
		withPayload(Snappy, 1, packed(t, Snappy, far)),
	} {
		_, err = NewScanner(testWindow).Scan(b, math.MaxInt32, nil)
		require.ErrorIs(t, err, ErrWindow)
		_, err = NewScanner(4*testWindow).Scan(b, math.MaxInt32, nil)
		require.NoError(t, err)
	}
}

func TestScanOfAGigabyteTakesLittleMemory(t *testing.T) {
	const size = 1 << 30
	head := binary.AppendVarint([]byte{0, 0, 0, 1}, size)
	head = append(binary.AppendVarint(nil, int64(len(head)+size+1)), head...)
	for _, c := range []Codec{Gzip, Zstd} { // both formats allow concatenation
		zeros := bytes.Repeat(packed(t, c, make([]byte, 1<<20)), size>>20)
		b := withPayload(c, 1, slices.Concat(packed(t, c, head), zeros, packed(t, c, []byte{0})))
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		summary, err := NewScanner(testWindow).Scan(b, math.MaxInt32, nil)
		runtime.ReadMemStats(&after)
		require.NoError(t, err)
		require.Greater(t, summary.MaxSize, size)
		// The bound is on all allocations, and under the race detector the codecs' pools drop buffers at random.
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(size/32), c)
		_, err = NewScanner(testWindow).Scan(b, 1<<20, nil)
		require.ErrorIs(t, err, ErrUnpacked)
	}
}

// The last record of a payload never takes the fast path, so each altered record is followed by a valid one.
func TestScanAndDecoderAgreeOnEveryAlteredByte(t *testing.T) {
	plain := encoded(Record{Key: []byte("k"), Value: make([]byte, 70), Headers: []Header{{"h", nil}, {"", []byte{1}}}},
		Record{Timestamp: 300}, Record{})
	s, d := NewScanner(testWindow), NewDecoder(0)
	for at := range plain {
		for value := range 256 {
			b := withPayload(None, 3, plain)
			b[HeaderSize+at] = byte(value)
			if seen, err := scanAll(s, b); err == nil {
				requireScanMatchesDecoder(t, b, seen)
				continue
			}
			require.NoError(t, d.Open(b))
			for d.Next(new(Record)) {
			}
			require.Error(t, d.Err(), "byte %d = %d", at, value)
		}
	}
}

// FuzzScan checks that whatever Scan accepts, Decoder reads alike.
func FuzzScan(f *testing.F) {
	plain := encoded(Record{Key: []byte("k"), Headers: []Header{{"h", nil}}}, Record{Timestamp: 1 << 40})
	for c := None; c <= Zstd; c++ {
		f.Add(uint8(c), uint8(2), packed(f, c, plain))
	}
	f.Add(uint8(Snappy), uint8(2), javaSnappy(plain, 5))
	f.Add(uint8(Zstd), uint8(2), zstdStream(f, 16<<20, plain))
	s := NewScanner(testWindow)
	f.Fuzz(func(t *testing.T, c, count uint8, payload []byte) {
		b := withPayload(Codec(c%5), max(1, int32(count)), payload)
		if seen, err := scanAll(s, b); err == nil {
			requireScanMatchesDecoder(t, b, seen)
		}
	})
}

func BenchmarkScanUncompressed(b *testing.B) {
	for _, size := range []int{10, 100, 1024} {
		list := slices.Repeat([]Record{{Value: make([]byte, size)}}, 64<<10/size)
		data := withPayload(None, int32(len(list)), encoded(list...))
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			b.SetBytes(int64(len(data)))
			b.ReportAllocs()
			for b.Loop() {
				if _, err := ScanUncompressed(data, nil); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
