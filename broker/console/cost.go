package console

import (
	"fmt"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/cost"
)

// meterRotation is how often the older of two meters is dropped, so the bill covers at most twice as long.
const meterRotation = 10 * time.Minute

// Bill is the cost of a month at the measured rates, beside those of the cheapest Kafka clusters of weir's durability.
type Bill struct {
	Currency string     `json:"currency"`
	Seconds  float64    `json:"seconds"` // measured
	Machine  string     `json:"machine"` // of weir's brokers; empty if the price table names none
	Total    BillLine   `json:"total"`
	Lines    []BillLine `json:"lines"`

	Verdict      string   `json:"verdict"`
	Conditions   []string `json:"conditions"`
	Assumptions  []string `json:"assumptions"`
	Missing      []string `json:"missing"`
	ZoneWarnings []string `json:"zoneWarnings"`
}

// BillLine is one item of a Bill.
type BillLine struct {
	Name  string   `json:"name"`
	Weir  float64  `json:"weir"`
	Kafka float64  `json:"kafka"`
	MSK   *float64 `json:"msk,omitempty"` // nil if the price table has no prices for it
}

// TopicCost is a topic's share of a Bill.
type TopicCost struct {
	Topic      string  `json:"topic"`
	Partitions int     `json:"partitions"`
	Stored     float64 `json:"stored"`
	Weir       float64 `json:"weir"`
	Currency   string  `json:"currency"`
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
	rivals := prices.Headline(hour.Usage, kafka, cost.Integral)
	line := func(name string, amount func(cost.Bill) float64) BillLine {
		l := BillLine{Name: name, Weir: amount(c.Weir) * month, Kafka: amount(rivals.Kafka.Bill) * month}
		if rivals.MSK != nil {
			l.MSK = new(amount(rivals.MSK.Bill) * month)
		}
		return l
	}
	bill := &Bill{
		Currency: prices.Currency, Seconds: m.Usage.Hours * 3600, Machine: prices.Machine,
		Total:   line("total", func(b cost.Bill) float64 { return b.Total }),
		Verdict: rivals.Verdict, Conditions: rivals.Conditions,
		Missing: append([]string{}, m.Missing[:min(len(m.Missing), problemsMax)]...), ZoneWarnings: m.Zones.Warnings(),
		Assumptions: []string{
			fmt.Sprintf("Prices: %s. %s", strings.TrimSuffix(prices.Name, "."), prices.Note),
			prices.DescribeMachine(),
			fmt.Sprintf("The measured rates last for a month of %g hours.", month),
		},
	}
	for i, item := range c.Weir.Lines() {
		bill.Lines = append(bill.Lines, line(item.Name, func(b cost.Bill) float64 { return b.Lines()[i].Amount }))
	}
	for _, t := range hour.Allocate(c) {
		b.out.Costs = append(b.out.Costs,
			TopicCost{t.Name, t.Partitions, t.Stored.FinalGiB * cost.GiB, t.Weir * month, prices.Currency})
	}
	b.out.Summary.Cost = bill
}
