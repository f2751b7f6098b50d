package machine

import "time"

// CPUPerMiB is the brokers' CPU time for each MiB that is produced, routed between zones and consumed once, with TLS.
// BenchmarkRoutedCPU in jepsen/clients/zones measures it.
const CPUPerMiB = 21 * time.Millisecond

// sentPerProduced is the bytes that brokers send for each produced byte in the workload of CPUPerMiB. One copy each
// goes to the WAL, to a data object and to the consumer. In three zones, two thirds of the records also pass through a
// relay object on the way in, and two thirds on the way out.
const sentPerProduced = 3 + 4.0/3

// Type is a kind of machine.
type Type struct {
	Cores     int   // as the operating system counts them; 0 = unknown, which sets no limit
	Bandwidth int64 // bytes per second, each way
}

// Capacity returns the value for the server's --capacity: the bandwidth, or the bytes per second that a broker sends
// when all cores are busy, if that is less.
func (t Type) Capacity() int64 {
	if t.Cores == 0 {
		return t.Bandwidth
	}
	produced := float64(t.Cores) / CPUPerMiB.Seconds() * (1 << 20)
	return min(t.Bandwidth, int64(produced*sentPerProduced))
}
