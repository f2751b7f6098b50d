package tools

import (
	"fmt"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
)

// pricedUsage is the part of the output that `weir cost` and `weir cost estimate` share.
type pricedUsage struct {
	Currency string `json:"currency"`
	Period   string `json:"period"` // of the usage and the bills: hour or day
	cost.Comparison
	Headline     cost.Headline   `json:"equal_durability"`
	OtherMethod  cost.Comparison `json:"other_method"`
	Baselines    cost.Baselines  `json:"baselines"`
	Usage        cost.Usage      `json:"usage"`
	Prices       cost.Prices     `json:"prices"`
	KafkaCluster cost.Kafka      `json:"kafka_cluster"`
	Assumptions  []string        `json:"assumptions"`

	WALPolicies []cost.WALPolicyCost `json:"object_wal_policies,omitempty"`
}

func priceUsage(period string, u cost.Usage, p cost.Prices, k cost.Kafka, method, other cost.Method) pricedUsage {
	r := pricedUsage{
		Currency: p.Currency, Period: period, Usage: u, Prices: p, KafkaCluster: k,
		Comparison: p.Compare(u, k, method), OtherMethod: p.Compare(u, k, other), Baselines: p.Baselines(u, k, method),
		Headline: p.Headline(u, k, method),
	}
	zones := "The itemized bill has brokers and clients in one zone."
	switch {
	case u.Traffic.Crossed != nil && period == "hour":
		zones = fmt.Sprintf("weir's traffic between zones is measured. Kafka's is calculated for brokers and clients "+
			"spread evenly over %d zone(s).", u.Traffic.Zones)
	case u.Traffic.Crossed != nil:
		zones = fmt.Sprintf("Brokers and clients are spread evenly over %d zones.", u.Traffic.Zones)
	case u.Traffic.Zones > 1:
		zones = fmt.Sprintf("Brokers and clients are spread evenly over %d zones, and no client prefers its own.",
			u.Traffic.Zones)
	}
	r.Assumptions = []string{
		strings.TrimSpace(fmt.Sprintf("Prices: %s. %s", strings.TrimSuffix(p.Name, "."), p.Note)),
		fmt.Sprintf("Kafka by the published method: %d brokers and %d controllers, on demand, at most %s busy at the "+
			"peak; %d replicas on volumes %s full.", r.KafkaBrokers, k.Controllers, formatPercent(k.Target), cost.KafkaReplicas,
			formatPercent(k.DiskFill)),
		zones,
	}
	r.Assumptions = append(r.Assumptions, r.Baselines.Assumptions...)
	return r
}

// headline renders the comparison at equal durability, with its conditions.
func (r *pricedUsage) headline() string {
	h := r.Headline
	rows := [][]string{
		{"EQUAL DURABILITY", r.Currency + " PER " + strings.ToUpper(r.Period)},
		{"weir", r.money(h.Weir)},
		{"Kafka", r.money(h.Kafka.Bill.Total)},
	}
	if h.MSK != nil {
		rows = append(rows, []string{"MSK", r.money(h.MSK.Bill.Total)})
	}
	return cli.FormatCostTable(rows, 1) + "\n" + h.Verdict + "\n- " + strings.Join(h.Conditions, "\n- ") + "\n\n"
}

// billTable renders both bills, with the usage behind each of weir's items.
func (r *pricedUsage) billTable() string {
	u := &r.Usage
	used := []string{
		cli.FormatAmount(u.OnDemandHours) + " h", cli.FormatAmount(u.SpotHours) + " h",
		cli.FormatGiB(u.VolumeGiBHours / u.Hours), cli.FormatGiB(u.Stored.FinalGiB),
		fmt.Sprintf("%.0f PUT, %.0f GET, %.0f DELETE", u.Requests.Put, u.Requests.Get, u.Requests.Delete),
		fmt.Sprintf("of %s in, %s out", cli.FormatGiB(u.Traffic.InGiB), cli.FormatGiB(u.Traffic.OutGiB)),
	}
	if wal := u.WALStore; wal != (cost.WALStoreUsage{}) {
		used[4] += fmt.Sprintf("; of these, the WAL store: %.0f PUT, %.0f GET and %s written for %s", wal.Requests.Put,
			wal.Requests.Get, cli.FormatGiB(wal.UploadGiB), r.money(r.Prices.WALStoreCost(wal)))
	}
	if zonal := u.Zonal; zonal != (cost.WALStoreUsage{}) {
		used[4] += fmt.Sprintf("; of these, the zonal stores: %.0f PUT, %.0f GET and %s written for %s", zonal.Requests.Put,
			zonal.Requests.Get, cli.FormatGiB(zonal.UploadGiB), r.money(r.Prices.ZonalCost(zonal)))
	}
	if u.Relay != (cost.Requests{}) {
		used[4] += fmt.Sprintf("; of these, zone routing: %.0f PUT, %.0f GET", u.Relay.Put, u.Relay.Get)
	}
	if c := u.Traffic.Crossed; c != nil {
		used[5] = fmt.Sprintf("%s from clients, %s to clients, %s between nodes",
			cli.FormatGiB(c.Producers), cli.FormatGiB(c.Consumers), cli.FormatGiB(c.Nodes))
	}
	if u.ControllerHours > 0 {
		used[0] += ", of which " + cli.FormatAmount(u.ControllerHours) + " h controller-only"
	}
	rows := [][]string{{r.Currency + " PER " + strings.ToUpper(r.Period), "WEIR", "KAFKA", "WEIR'S USAGE"}}
	for i, line := range r.Weir.Lines() {
		rows = append(rows, []string{line.Name, r.money(line.Amount), r.money(r.Kafka.Lines()[i].Amount), used[i]})
	}
	month := r.Prices.MonthHours / u.Hours
	rows = append(rows, []string{"total", r.money(r.Weir.Total), r.money(r.Kafka.Total), ""},
		[]string{"per month", r.money(r.Weir.Total * month), r.money(r.Kafka.Total * month), ""})
	return r.headline() + cli.FormatCostTable(rows, 2) + "\nFrom this table on, Kafka has three replicas and " +
		"dedicated controllers, whatever weir's durability is.\nThe itemized bill follows the published method, which " +
		"has no tiered storage."
}

// baselineTables renders the totals of all Kafka clusters, and the traffic between zones behind them.
func (r *pricedUsage) baselineTables() string {
	totals, traffic := r.Baselines.Table(r.decimals()), r.Baselines.TrafficTable()
	return cli.FormatCostTable(totals, len(totals[0])-1) + "\n" + cli.FormatCostTable(traffic, len(traffic[0])-1)
}

func (r *pricedUsage) decimals() int {
	if r.Period == "hour" {
		return 4
	}
	return 3
}

func (r *pricedUsage) money(amount float64) string { return fmt.Sprintf("%.*f", r.decimals(), amount) }

// meterReport is the output of `weir cost`.
type meterReport struct {
	Cluster         string  `json:"cluster"`
	MeasuredSeconds float64 `json:"measured_seconds"`
	PeakConnections int     `json:"peak_connections"`
	pricedUsage
	Topics  []cost.TopicBill `json:"topics"`
	Missing []string         `json:"missing"` // empty if everything was measured

	Zones        cost.ZoneUsage `json:"zone_traffic"`
	ZoneWarnings []string       `json:"zone_warnings"`
}

func newMeterReport(m cost.Measurement, p cost.Prices, k cost.Kafka) *meterReport {
	hour := m.PerHour()
	r := &meterReport{
		MeasuredSeconds: m.Usage.Hours * 3600, Missing: append([]string{}, m.Missing...), PeakConnections: m.Connections,
		pricedUsage: priceUsage("hour", hour.Usage, p, k, cost.Integral, cost.FinalBytes),
		Zones:       m.Zones, ZoneWarnings: []string{},
	}
	r.Topics = hour.Allocate(r.Comparison)
	if m.Usage.Zonal != (cost.WALStoreUsage{}) && !p.EffectiveZonal().Given {
		r.Assumptions = append(r.Assumptions, zonalAtBucketPrices)
	}
	r.Assumptions = append(r.Assumptions,
		"Each node is one instance. Its volumes are its WAL and metadata log, without a boot disk.",
		"Topics share weir's object storage and Kafka's volumes by stored bytes, and all else by bytes in plus out.")
	return r
}

// text renders the report with at most top topics, or with all if top is 0.
func (r *meterReport) text(top int) string {
	measured := time.Duration(r.MeasuredSeconds * float64(time.Second)).Round(100 * time.Millisecond)
	return fmt.Sprintf("cluster %s, measured for %s: %s/s in, %s/s out\nconnections at the peak: %d\n\n%s\n"+
		"Storage is integrated over time. With the final bytes charged throughout: weir %s, Kafka %s.\n\n%s\n%s%s%s%s",
		r.Cluster, measured, cli.FormatGiB(r.Usage.Traffic.InGiB/3600), cli.FormatGiB(r.Usage.Traffic.OutGiB/3600),
		r.PeakConnections, r.billTable(), r.money(r.OtherMethod.Weir.Total), r.money(r.OtherMethod.Kafka.Total),
		r.baselineTables(), r.zoneTable()+r.topicTable(top)+r.walPolicyTable("measured", walMeterNote),
		formatCostList("Assumptions", r.Assumptions), formatCostList("Warning, the bill is incomplete", r.Missing),
		formatCostList("Warning, zones are unknown", r.ZoneWarnings))
}

// zoneTable renders the measured rates, if the bill is based on them.
func (r *meterReport) zoneTable() string {
	if r.Usage.Traffic.Crossed == nil {
		return ""
	}
	rate := func(bytes int64) string { return cli.FormatGiB(float64(bytes) / cost.GiB / r.MeasuredSeconds) }
	rows := [][]string{{"MEASURED PER SECOND", "FROM CLIENTS", "TO CLIENTS", "BETWEEN NODES"}}
	for where, b := range r.Zones.Bytes.All {
		rows = append(rows, []string{where + " zone", rate(b.FromClients), rate(b.ToClients), rate(b.Nodes)})
	}
	return cli.FormatCostTable(rows, 3) + "\n"
}

func (r *meterReport) topicTable(top int) string {
	rows := [][]string{{"TOPIC", "PARTITIONS", "IN/S", "OUT/S", "STORED", "WEIR", "KAFKA"}}
	row := func(t cost.TopicBill) []string {
		return []string{t.Name, fmt.Sprint(t.Partitions), cli.FormatGiB(t.InGiB / 3600), cli.FormatGiB(t.OutGiB / 3600),
			cli.FormatGiB(t.Stored.FinalGiB), r.money(t.Weir), r.money(t.Kafka)}
	}
	var others, total cost.TopicBill
	var unallocated [][]string
	hidden := 0
	for i, t := range r.Topics {
		total.Add(t)
		switch {
		case t.Name == cost.Unallocated:
			unallocated = append(unallocated, row(t))
		case top == 0 || i < top:
			rows = append(rows, row(t))
		default:
			others.Add(t)
			hidden++
		}
	}
	if hidden > 0 {
		others.Name = fmt.Sprintf("(%d more)", hidden)
		rows = append(rows, row(others))
	}
	total.Name = "(total)"
	return cli.FormatCostTable(append(append(rows, unallocated...), row(total)), 6)
}

func formatCostList(title string, items []string) string {
	if len(items) == 0 {
		return ""
	}
	return "\n" + title + ":\n- " + strings.Join(items, "\n- ") + "\n"
}

func formatPercent(fraction float64) string { return cli.FormatAmount(100*fraction) + "%" }
