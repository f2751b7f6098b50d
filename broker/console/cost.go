package console

import (
	"fmt"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/cost"
)

// meterRotation is how often the older of two meters is dropped, so the bill covers at most twice as long.
const meterRotation = 10 * time.Minute

// Bill is the cost of a month at the measured rates, beside that of Kafka.
type Bill struct {
	Currency    string     `json:"currency"`
	Seconds     float64    `json:"seconds"` // measured
	Weir        float64    `json:"weir"`
	Kafka       float64    `json:"kafka"`
	Lines       []BillLine `json:"lines"`
	Zones       int        `json:"zones"` // of the baselines' totals across zones
	Baselines   []Baseline `json:"baselines"`
	Assumptions []string   `json:"assumptions"`
	Missing     []string   `json:"missing"`

	ZoneWarnings []string `json:"zoneWarnings"`

	EqualDurability Headline `json:"equalDurability"`
}

// Headline is the monthly totals of the cheapest Kafka clusters of weir's durability.
type Headline struct {
	Kafka      float64  `json:"kafka"`
	MSK        *float64 `json:"msk,omitempty"` // nil if the price table has no prices for it
	Verdict    string   `json:"verdict"`
	Conditions []string `json:"conditions"`
}

func monthlyHeadline(hour cost.Headline, monthHours float64) Headline {
	h := Headline{Kafka: hour.Kafka.Bill.Total * monthHours, Verdict: hour.Verdict, Conditions: hour.Conditions}
	if hour.MSK != nil {
		h.MSK = new(hour.MSK.Bill.Total * monthHours)
	}
	return h
}

// BillLine is one item of a Bill.
type BillLine struct {
	Name  string  `json:"name"`
	Weir  float64 `json:"weir"`
	Kafka float64 `json:"kafka"`
}

// Baseline is the monthly total of weir or of one Kafka cluster, in one zone and across several.
type Baseline struct {
	Name             string  `json:"name"`
	OneZone          float64 `json:"oneZone"`
	AcrossZones      float64 `json:"acrossZones"`
	FollowerFetching float64 `json:"followerFetching"`
}

// TopicCost is a topic's share of a Bill.
type TopicCost struct {
	Topic      string  `json:"topic"`
	Partitions int     `json:"partitions"`
	Stored     float64 `json:"stored"`
	Weir       float64 `json:"weir"`
	Kafka      float64 `json:"kafka"`
}

// meters approximates a sliding window with two overlapping meters. A new one starts every meterRotation, and the older
// one gives the result.
type meters struct {
	older, newer *cost.Meter
	rotated      time.Duration
}

func (m *meters) add(at time.Duration, s cost.Sample) cost.Measurement {
	if m.newer == nil || at-m.rotated >= meterRotation {
		m.older, m.newer, m.rotated = m.newer, &cost.Meter{}, at
	}
	m.newer.Add(at, s)
	if m.older == nil {
		return m.newer.Result()
	}
	m.older.Add(at, s)
	return m.older.Result()
}

func (b *builder) addCost(m cost.Measurement, prices cost.Prices) {
	if m.Usage.Hours == 0 {
		return
	}
	hour, month := m.PerHour(), prices.MonthHours
	kafka := cost.DefaultKafka()
	c := prices.Compare(hour.Usage, kafka, cost.Integral)
	bill := &Bill{
		Currency: prices.Currency, Seconds: m.Usage.Hours * 3600, Weir: c.Weir.Total * month, Kafka: c.Kafka.Total * month,
		Missing: append([]string{}, m.Missing[:min(len(m.Missing), problemsMax)]...), ZoneWarnings: m.Zones.Warnings(),
		Assumptions: []string{
			fmt.Sprintf("Prices: %s. %s", strings.TrimSuffix(prices.Name, "."), prices.Note),
			fmt.Sprintf("The measured rates last for a month of %g hours. Each node is one instance.", month),
			fmt.Sprintf("Kafka by the published method: %d brokers and %d controllers on demand, with %d replicas.",
				c.KafkaBrokers, kafka.Controllers, cost.KafkaReplicas),
		},
	}
	bill.EqualDurability = monthlyHeadline(prices.Headline(hour.Usage, kafka, cost.Integral), month)
	for i, line := range c.Weir.Lines() {
		bill.Lines = append(bill.Lines, BillLine{line.Name, line.Amount * month, c.Kafka.Lines()[i].Amount * month})
	}
	baselines := prices.Baselines(hour.Usage, kafka, cost.Integral)
	bill.Zones, bill.Assumptions = baselines.Zones, append(bill.Assumptions, baselines.Assumptions...)
	for _, s := range baselines.Systems() {
		bill.Baselines = append(bill.Baselines,
			Baseline{s.Name, s.OneZone.Amount * month, s.AcrossZones.Amount * month, s.FollowerFetching.Amount * month})
	}
	for _, t := range hour.Allocate(c) {
		b.out.Costs = append(b.out.Costs,
			TopicCost{t.Name, t.Partitions, t.Stored.FinalGiB * cost.GiB, t.Weir * month, t.Kafka * month})
	}
	b.out.Summary.Cost = bill
}
