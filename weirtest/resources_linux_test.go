package weirtest_test

import (
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/weirtest"
)

// procStatus returns a size from /proc/self/status, in bytes.
func procStatus(t testing.TB, field string) (bytes int64) {
	status, err := os.ReadFile("/proc/self/status")
	require.NoError(t, err)
	_, rest, _ := strings.Cut(string(status), field+":")
	_, err = fmt.Sscan(rest, &bytes)
	require.NoError(t, err)
	return bytes << 10
}

// mappedBytes is the writable memory that does not belong to the Go runtime.
func mappedBytes(t testing.TB) int64 {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return procStatus(t, "VmData") - int64(stats.Sys)
}

func openFiles(t testing.TB) int {
	fds, err := os.ReadDir("/proc/self/fd")
	require.NoError(t, err)
	return len(fds)
}

func diskBytes(t testing.TB, dir string) (bytes int64) {
	require.NoError(t, filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil { // the broker may just have removed a temporary file
			bytes += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return nil
	}))
	return bytes
}

func TestCleanupReleasesEverything(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	use := func(brokers int) {
		r := record(func(t testing.TB) {
			c := weirtest.Start(t, weirtest.WithBrokers(brokers))
			produce(t, connect(t, c, kgo.AllowAutoTopicCreation()), "a")
			c.Restart(1)
		})
		require.False(t, r.failed, r.output.String())
	}
	use(1) // the runtime opens its network poller and starts its threads
	goroutines, files, mapped := runtime.NumGoroutine(), openFiles(t), mappedBytes(t)
	for i := range 8 {
		use(1 + i%2)
	}
	assert.LessOrEqual(t, openFiles(t), files)
	assert.Less(t, mappedBytes(t)-mapped, int64(200<<20), "the 24 processes mapped more than 16 MiB each")
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	assert.Empty(t, left)
	assert.Eventually(t, func() bool { return runtime.NumGoroutine() <= goroutines+1 }, // Eventually adds one
		time.Minute, time.Millisecond)
}

func TestAKilledBrokerKeepsItsPortUntilCleanup(t *testing.T) {
	bind := func(addr string) error { // exclusively, as the kernel does when it picks a free port
		tcp, err := net.ResolveTCPAddr("tcp", addr)
		require.NoError(t, err)
		socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
		require.NoError(t, err)
		defer func() { require.NoError(t, syscall.Close(socket)) }()
		return syscall.Bind(socket, &syscall.SockaddrInet4{Addr: [4]byte(tcp.IP.To4()), Port: tcp.Port})
	}
	var addr string
	t.Run("killed", func(t *testing.T) {
		c := weirtest.Start(t)
		addr = c.Addrs()[0]
		c.Kill(1)
		require.ErrorIs(t, bind(addr), syscall.EADDRINUSE)
	})
	require.NoError(t, bind(addr))
}

func TestABrokerTakesLessThan64MiBOfDisk(t *testing.T) {
	t.Parallel()
	weirtest.Start(t)
	require.Less(t, diskBytes(t, filepath.Dir(t.TempDir())), int64(64<<20))
}

func cpuTime(t testing.TB) time.Duration {
	var usage syscall.Rusage
	require.NoError(t, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// BenchmarkStart reports the elapsed and CPU time of Start, and the resident memory and disk space that it has added
// once the brokers' background work has settled.
func BenchmarkStart(b *testing.B) {
	for _, brokers := range []int{1, 3} {
		b.Run(fmt.Sprint("brokers=", brokers), func(b *testing.B) {
			dir := b.TempDir()
			b.Setenv("TMPDIR", dir)
			var memory, disk int64
			var cpu time.Duration
			b.StopTimer()
			for range b.N {
				debug.FreeOSMemory()
				before := procStatus(b, "VmRSS")
				r := record(func(t testing.TB) {
					b.StartTimer()
					cpu -= cpuTime(t)
					weirtest.Start(t, weirtest.WithBrokers(brokers))
					cpu += cpuTime(t)
					b.StopTimer()
					time.Sleep(200 * time.Millisecond)
					memory, disk = max(memory, procStatus(t, "VmRSS")-before), max(disk, diskBytes(t, dir))
				})
				require.False(b, r.failed, r.output.String())
			}
			b.ReportMetric(cpu.Seconds()*1000/float64(b.N), "CPU-ms/op")
			b.ReportMetric(float64(memory)/(1<<20), "max-RSS-MiB")
			b.ReportMetric(float64(disk)/(1<<20), "max-disk-MiB")
		})
	}
}
