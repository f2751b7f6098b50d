package cost

import (
	"cmp"
	"slices"
)

// Unallocated names the line for costs that belong to no topic. It is not a valid topic name.
const Unallocated = "(unallocated)"

// FanOut names the line for what the protocols besides Kafka's send beyond what they read from topics: one read serves
// all subscribers of a broker. It is not a valid topic name.
const FanOut = "(fan-out)"

// TopicUsage is one topic's part of a Usage.
type TopicUsage struct {
	Name       string  `json:"topic"`
	Partitions int     `json:"partitions"`
	InGiB      float64 `json:"in_gib"`
	OutGiB     float64 `json:"out_gib"`
	Stored     Size    `json:"stored"` // retained records
}

func (t *TopicUsage) addTraffic(bytes transfer) {
	t.InGiB += bytes.in / GiB
	t.OutGiB += bytes.out / GiB
}

// PerHour returns the measurement as one hour at the same mean rates. Its period must not be empty.
func (m Measurement) PerHour() Measurement {
	u := &m.Usage
	f := 1 / u.Hours
	u.Hours = 1
	for _, x := range []*float64{
		&u.OnDemandHours, &u.SpotHours, &u.VolumeGiBHours, &u.Stored.GiBHours, &u.Overhead.GiBHours,
		&u.ControllerHours, &u.Traffic.InGiB, &u.Traffic.OutGiB,
	} {
		*x *= f
	}
	u.Requests, u.WALStore, u.Relay = u.Requests.Scale(f), u.WALStore.Scale(f), u.Relay.Scale(f)
	u.Zonal = u.Zonal.Scale(f)
	if u.Traffic.Crossed != nil {
		u.Traffic.Crossed = new(u.Traffic.Crossed.Scale(f))
	}
	m.Topics = slices.Clone(m.Topics)
	for i := range m.Topics {
		t := &m.Topics[i]
		t.InGiB, t.OutGiB, t.Stored.GiBHours = t.InGiB*f, t.OutGiB*f, t.Stored.GiBHours*f
	}
	return m
}

// TopicBill is one topic's share of both bills.
type TopicBill struct {
	TopicUsage
	Weir  float64 `json:"weir"`
	Kafka float64 `json:"kafka"`
}

// Add adds another topic's figures.
func (t *TopicBill) Add(o TopicBill) {
	t.Partitions += o.Partitions
	t.InGiB, t.OutGiB = t.InGiB+o.InGiB, t.OutGiB+o.OutGiB
	t.Stored = Size{t.Stored.FinalGiB + o.Stored.FinalGiB, t.Stored.GiBHours + o.Stored.GiBHours}
	t.Weir, t.Kafka = t.Weir+o.Weir, t.Kafka+o.Kafka
}

// Allocate divides the bills for m.Usage among the topics, most expensive first. weir's object storage and Kafka's
// volumes are divided by stored bytes, and every other item by bytes produced plus bytes consumed. A last line,
// Unallocated, takes what no topic accounts for, such as the instances of an idle cluster.
func (m Measurement) Allocate(c Comparison) []TopicBill {
	bill := func(t TopicUsage, traffic, stored float64) TopicBill {
		return TopicBill{
			TopicUsage: t,
			Weir:       (c.Weir.Total-c.Weir.Storage)*traffic + c.Weir.Storage*stored,
			Kafka:      (c.Kafka.Total-c.Kafka.Volumes)*traffic + c.Kafka.Volumes*stored,
		}
	}
	allTraffic, allStored := m.Usage.Traffic.InGiB+m.Usage.Traffic.OutGiB, 0.0
	for _, t := range m.Topics {
		allStored += c.Method.gibHours(t.Stored, m.Usage.Hours)
	}
	bills := make([]TopicBill, 0, len(m.Topics)+1)
	trafficLeft, storedLeft := 1.0, 1.0
	for _, t := range m.Topics {
		traffic := share(t.InGiB+t.OutGiB, allTraffic)
		stored := share(c.Method.gibHours(t.Stored, m.Usage.Hours), allStored)
		trafficLeft, storedLeft = trafficLeft-traffic, storedLeft-stored
		bills = append(bills, bill(t, traffic, stored))
	}
	slices.SortStableFunc(bills, func(a, b TopicBill) int { return cmp.Compare(b.Weir, a.Weir) })
	rest := bill(TopicUsage{Name: Unallocated}, max(0, trafficLeft), max(0, storedLeft))
	if rest.Weir+rest.Kafka > roundingSlack*(c.Weir.Total+c.Kafka.Total) {
		bills = append(bills, rest)
	}
	return bills
}

func share(part, whole float64) float64 {
	if whole == 0 {
		return 0
	}
	return part / whole
}
