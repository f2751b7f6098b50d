package tlsnet_test

import (
	"bytes"
	"io"
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/internal/host"
)

func connectedPair(t testing.TB) (r *rig, client, server host.Conn) {
	r = newRig(t)
	n := r.mutual(r.ca.Issue("node"))
	client, server = r.connect(n, r.listen(n))
	return r, client, server
}

func requireDelivers(t testing.TB, from, to host.Conn) {
	_, err := from.Write([]byte("ping"))
	require.NoError(t, err)
	got := make([]byte, 4)
	_, err = io.ReadFull(to, got)
	require.NoError(t, err)
	require.Equal(t, "ping", string(got))
}

// A Read returns at most one record, so the sizes of the reads are those of the records.
func TestWritevSendsFullRecords(t *testing.T) {
	const record = 16 << 10
	_, client, server := connectedPair(t)
	data := make([]byte, 4<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	sizes := rapid.OneOf(rapid.IntRange(0, 100), rapid.IntRange(record-2, record+2), rapid.IntRange(0, 400_000))
	rapid.Check(t, func(t *rapid.T) {
		var bufs [][]byte
		total := 0
		for _, size := range rapid.SliceOfN(sizes, 0, 10).Draw(t, "sizes") {
			bufs, total = append(bufs, data[total:total+size]), total+size
		}
		written := make(chan int64)
		go func() {
			n, _ := client.Writev(bufs)
			written <- n
		}()
		got := make([]byte, 2*record)
		for at := 0; at < total; at += record {
			n, err := server.Read(got)
			require.NoError(t, err)
			require.True(t, bytes.Equal(data[at:min(at+record, total)], got[:n]), "record at %d", at)
		}
		require.EqualValues(t, total, <-written)
	})
}

func TestReadTimeoutLeavesTheConnectionUsable(t *testing.T) {
	r, client, server := connectedPair(t)
	server.SetDeadlines(r.h.Now().Add(time.Millisecond), 0)
	_, err := server.Read(make([]byte, 1))
	require.ErrorIs(t, err, host.ErrTimeout)
	server.SetDeadlines(0, 0)
	requireDelivers(t, client, server)
	requireDelivers(t, server, client)
}

func TestWriteTimeoutFailsLaterWritesOnly(t *testing.T) {
	r, client, server := connectedPair(t)
	server.SetDeadlines(0, r.h.Now().Add(time.Millisecond))
	_, err := server.Write(make([]byte, 64<<20))
	require.ErrorIs(t, err, host.ErrTimeout)
	server.SetDeadlines(0, 0)
	_, err = server.Write([]byte("x"))
	require.ErrorIs(t, err, host.ErrTimeout)
	requireDelivers(t, client, server)
}

func TestCloseWakesABlockedReaderAndWriter(t *testing.T) {
	_, client, server := connectedPair(t)
	errs := make(chan error)
	go func() { _, err := server.Write(make([]byte, 64<<20)); errs <- err }()
	go func() { _, err := server.Read(make([]byte, 1)); errs <- err }()
	_, err := client.Read(make([]byte, 1))
	require.NoError(t, err)
	require.NoError(t, server.Close())
	require.ErrorIs(t, <-errs, host.ErrClosed)
	require.ErrorIs(t, <-errs, host.ErrClosed)
}

func TestHandshakeDoesNotCountTowardsAnOrderlyClose(t *testing.T) {
	for writes, want := range map[int]error{host.OrderlyAfter - 1: host.ErrReset, host.OrderlyAfter: io.EOF} {
		_, client, server := connectedPair(t)
		for range writes {
			requireDelivers(t, server, client)
		}
		require.NoError(t, server.Close())
		_, err := client.Read(make([]byte, 1))
		require.ErrorIs(t, err, want)
	}
}

// BenchmarkStream sends 1 MiB responses of 64 batches over loopback. The CPU time is that of both ends.
func BenchmarkStream(b *testing.B) {
	for _, name := range []string{"plaintext", "tls"} {
		b.Run(name, func(b *testing.B) {
			r := newRig(b)
			n := r.h.Network()
			if name == "tls" {
				n = r.mutual(r.ca.Issue("node"))
			}
			client, server := r.connect(n, r.listen(n))
			go func() {
				for buf, err := make([]byte, 1<<20), error(nil); err == nil; {
					_, err = io.ReadFull(client, buf)
				}
			}()
			data, bufs := make([]byte, 1<<20), make([][]byte, 64)
			b.SetBytes(int64(len(data)))
			before := cpuTime(b)
			for b.Loop() {
				for i := range bufs {
					bufs[i] = data[i<<14 : (i+1)<<14]
				}
				if _, err := server.Writev(bufs); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64((cpuTime(b)-before).Microseconds())/float64(b.N), "cpu-µs/MiB")
		})
	}
}

func cpuTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	require.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
