package check

import (
	"cmp"
	"fmt"
	"slices"
)

// The violations of metering.
const (
	Overcharged  ViolationKind = "Overcharged"
	Undercharged ViolationKind = "Undercharged"
)

// The work of metering.
const (
	WorkConnectionsBilled = "connections billed in full"
	WorkCrashesBilled     = "failed broker epochs with usage"
)

// UsageHistory is what the clients of some tenants counted themselves, and what those tenants were billed.
type UsageHistory struct {
	Connections []*TenantConnection `json:"connections"`
	Batches     []TenantBatch       `json:"batches"`
	Bills       []Bill              `json:"bills"`
	// Whole are the broker epochs that stopped cleanly or outlived the clients. They must have lost no usage.
	Whole []BrokerEpoch `json:"whole"`
	// Drift bounds the error of the brokers' monotonic clocks, in parts per million.
	Drift int64 `json:"drift"`
}

// BrokerEpoch is one run of a broker. The zero value is an unknown one.
type BrokerEpoch struct {
	Broker int32 `json:"broker"`
	Epoch  int64 `json:"epoch"`
}

// Traffic is requests, bytes in, bytes out and nanoseconds of connection time.
type Traffic [4]int64

var trafficUnits = [...]string{"requests", "bytes in", "bytes out", "ns of connection time"}

// TenantConnection is a connection on which a tenant's password was sent.
type TenantConnection struct {
	Tenant string      `json:"tenant"`
	At     BrokerEpoch `json:"at"`
	// Least is what the broker has certainly seen. Most is what it may have seen, without the time.
	Least Traffic `json:"least"`
	Most  Traffic `json:"most"`
	// Closed is when the client saw the broker close the connection, or 0 if it never did.
	Dialed int64 `json:"dialed"`
	Closed int64 `json:"closed"`
}

// TenantBatch is a record batch that may have been stored.
type TenantBatch struct {
	Tenant string `json:"tenant"`
	Sent   int64  `json:"sent"`
	Bytes  int64  `json:"bytes"`
}

// Bill is all usage that was stored at one time.
type Bill struct {
	At    int64      `json:"at"`
	Lines []BillLine `json:"lines"`
}

// BillLine is what one broker epoch has charged a tenant.
type BillLine struct {
	Tenant      string      `json:"tenant"`
	By          BrokerEpoch `json:"by"`
	Traffic     Traffic     `json:"traffic"`
	ByteSeconds int64       `json:"byte_seconds"`
}

// Charged sums a tenant's lines of one broker epoch, or of all for the zero value.
func (b *Bill) Charged(tenant string, by BrokerEpoch) (traffic Traffic, byteSeconds int64) {
	for _, line := range b.Lines {
		if line.Tenant == tenant && line.By == cmp.Or(by, line.By) {
			traffic.add(line.Traffic)
			byteSeconds += line.ByteSeconds
		}
	}
	return traffic, byteSeconds
}

func (t *Traffic) add(more Traffic) {
	for i := range t {
		t[i] += more[i]
	}
}

func checkUsage(h *History, v *Verdict) {
	u := h.Features.Usage
	for i := range u.Bills {
		for _, problem := range []struct {
			kind ViolationKind
			err  error
		}{{Overcharged, u.Excess(&u.Bills[i])}, {Undercharged, u.Shortfall(&u.Bills[i])}} {
			if problem.err != nil {
				v.add(problem.kind, Partition{}, nil, "bill %d: %v", i+1, problem.err)
			}
		}
	}
	if len(u.Bills) == 0 {
		return
	}
	for _, c := range u.Connections {
		if slices.Contains(u.Whole, c.At) {
			v.Work.Add(WorkConnectionsBilled, 1)
		}
	}
	for _, line := range u.Bills[0].Lines {
		if !slices.Contains(u.Whole, line.By) {
			v.Work.Add(WorkCrashesBilled, 1)
		}
	}
}

// Excess reports a charge above what the clients can have used, at one broker epoch or at all together.
func (u *UsageHistory) Excess(b *Bill) error {
	for _, line := range b.Lines {
		for _, by := range []BrokerEpoch{line.By, {}} {
			charged, _ := b.Charged(line.Tenant, by)
			for i, most := range u.most(line.Tenant, by, b.At) {
				if charged[i] > most {
					return fmt.Errorf("broker epoch %v charged %s for %d %s, but its clients used at most %d",
						by, line.Tenant, charged[i], trafficUnits[i], most)
				}
			}
		}
		_, charged := b.Charged(line.Tenant, BrokerEpoch{})
		if most := u.mostStored(line.Tenant, b.At); charged > most {
			return fmt.Errorf("%s was charged for %d byte-seconds, but stored at most %d", line.Tenant, charged, most)
		}
	}
	return nil
}

func (u *UsageHistory) most(tenant string, by BrokerEpoch, until int64) (most Traffic) {
	for _, c := range u.Connections {
		if c.Tenant == tenant && (c.At == by || c.At == BrokerEpoch{} || by == BrokerEpoch{}) {
			open := cmp.Or(c.Closed, until) - c.Dialed
			most.add(c.Most)
			most.add(Traffic{3: open + u.drift(open)})
		}
	}
	return most
}

func (u *UsageHistory) mostStored(tenant string, until int64) (byteSeconds int64) {
	for _, b := range u.Batches {
		if kept := until - b.Sent; b.Tenant == tenant {
			byteSeconds += b.Bytes * ((kept+u.drift(kept))/1e6 + 1) / 1e3
		}
	}
	return byteSeconds
}

func (u *UsageHistory) drift(ns int64) int64 { return (ns/1e6 + 1) * u.Drift }

// Shortfall reports usage that a broker epoch in Whole has served and not charged.
func (u *UsageHistory) Shortfall(b *Bill) error {
	for _, first := range u.Connections {
		if !slices.Contains(u.Whole, first.At) {
			continue
		}
		var least Traffic
		for _, c := range u.Connections {
			if c.Tenant == first.Tenant && c.At == first.At {
				least.add(c.Least)
				least.add(Traffic{3: -u.drift(c.Least[3]) - 1e6}) // a connection's time is rounded down to milliseconds
			}
		}
		charged, _ := b.Charged(first.Tenant, first.At)
		for i := range least {
			if charged[i] < least[i] {
				return fmt.Errorf("broker epoch %v did not fail, and charged %s for %d %s, but its clients used at least %d",
					first.At, first.Tenant, charged[i], trafficUnits[i], least[i])
			}
		}
	}
	return nil
}

func usageFalsifications() []Falsification {
	// change alters the last bill's lines for a connection that must have been charged.
	change := func(apply func(*BillLine)) func(*History) bool {
		return func(h *History) bool {
			u := h.Features.Usage
			if u == nil || len(u.Bills) == 0 || !slices.ContainsFunc(u.Connections, func(c *TenantConnection) bool {
				return c.Least[0] > 0 && slices.Contains(u.Whole, c.At)
			}) {
				return false
			}
			lines := u.Bills[len(u.Bills)-1].Lines
			for i := range lines {
				apply(&lines[i])
			}
			return true
		}
	}
	return []Falsification{
		{"a bill has requests that nobody sent", Overcharged, change(func(l *BillLine) { l.Traffic[0] += 10_000 })},
		{"a bill loses the bytes that were sent", Undercharged, change(func(l *BillLine) { l.Traffic[1] = 0 })},
	}
}
