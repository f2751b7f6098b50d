//go:build integration && kafka

package messaging

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirmq/weir/internal/bench/loadgen"
	"github.com/weirmq/weir/jepsen/clients/internal/lean"
)

var (
	warmUp = flag.Duration("warm-up", 2*time.Minute, "how long a peer's JVM runs before it is measured")
	window = flag.Duration("window", 10*time.Second, "how long each benchmark measures")
)

const idleConnections = 15_000

// BenchmarkIdleMQTTConnections reports the growth of resident memory for clients that each have a subscription.
func BenchmarkIdleMQTTConnections(b *testing.B) {
	s := startWeir(b, "MQTT")
	check(b, subscribeMQTT(b, s.addr, "first", "first"))
	before := residentBytes(b, s.pid)
	var clients sync.WaitGroup
	for first := range mqttPublishers {
		clients.Go(func() {
			for i := first; i < idleConnections && !b.Failed(); i += mqttPublishers {
				name := fmt.Sprint("device-", i)
				if err := subscribeMQTT(b, s.addr, name, "commands/"+name); err != nil {
					b.Error(err)
				}
			}
		})
	}
	clients.Wait()
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(residentBytes(b, s.pid)-before)/1024/idleConnections, "KiB/connection")
}

// subscribeMQTT connects a client that stays until the benchmark ends.
func subscribeMQTT(b *testing.B, addr, id, filter string) error {
	c, err := lean.DialMQTT(b.Context(), addr, id)
	if err != nil {
		return err
	}
	return c.Subscribe(filter)
}

// run fails the benchmark if a client has an error.
func run(b *testing.B, s server, plan loadgen.Plan, driver loadgen.Driver) loadgen.Result {
	if s.rig != nil {
		m, err := s.rig.Measure(b.Context(), plan, driver)
		check(b, errors.Join(err, m.Err()))
		return m.Result
	}
	res, err := loadgen.Run(b.Context(), plan, driver)
	check(b, errors.Join(err, res.Err()))
	return res
}

// completed returns the messages a second that were consumed, or acknowledged if the load has no consumers.
func completed(plan loadgen.Plan, res loadgen.Result) float64 {
	if plan.Subscriptions > 0 {
		return res.ConsumeRate
	}
	return res.PublishRate
}

// statFields returns the fields of a process's stat file that follow its name.
func statFields(b *testing.B, pid int) (fields []int64) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	check(b, err)
	_, afterName, _ := strings.Cut(string(stat), ") ")
	for _, text := range strings.Fields(afterName) {
		n, _ := strconv.ParseInt(text, 10, 64) // the state is a letter
		fields = append(fields, n)
	}
	return fields
}

// cpuTime returns the user and system time of a process. Linux counts both in hundredths of a second.
func cpuTime(b *testing.B, pid int) time.Duration {
	fields := statFields(b, pid)
	return time.Duration(fields[11]+fields[12]) * 10 * time.Millisecond
}

func residentBytes(b *testing.B, pid int) int64 {
	return statFields(b, pid)[21] * int64(os.Getpagesize())
}
