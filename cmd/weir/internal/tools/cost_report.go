package tools

import (
	"fmt"
	"slices"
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

	showsBaselines      bool     // in the text; the JSON always has them
	baselineAssumptions []string // those of Assumptions that concern only the baselines
}

func priceUsage(period string, u cost.Usage, p cost.Prices, k cost.Kafka, method, other cost.Method) pricedUsage {
	r := pricedUsage{
		Currency: p.Currency, Period: period, Usage: u, Prices: p, KafkaCluster: k,
		Comparison: p.Compare(u, k, method), OtherMethod: p.Compare(u, k, other), Baselines: p.Baselines(u, k, method),
		Headline: p.Headline(u, k, method),
	}
	zones := "The bill has brokers and clients in one zone."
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
		fmt.Sprintf("Kafka runs on demand, at most %s busy at the peak, on volumes that are %s full.",
			formatPercent(k.Target), formatPercent(k.DiskFill)),
		zones,
	}
	published := fmt.Sprintf("Kafka by the published method: %d brokers and %d controllers, with %d replicas.",
		r.KafkaBrokers, k.Controllers, cost.KafkaReplicas)
	r.baselineAssumptions = append([]string{published}, r.Baselines.Assumptions...)
	r.Assumptions = append(r.Assumptions, r.baselineAssumptions...)
	return r
}

func (r *pricedUsage) assumptionList() string {
	hidden := func(text string) bool { return !r.showsBaselines && slices.Contains(r.baselineAssumptions, text) }
	return formatCostList("Assumptions", slices.DeleteFunc(slices.Clone(r.Assumptions), hidden))
}

// billTable renders the bills of equal durability with the usage behind each of weir's items, and their conditions.
func (r *pricedUsage) billTable() string {
	h := r.Headline
	names, bills := []string{"WEIR", "KAFKA"}, []cost.Bill{r.Weir, h.Kafka.Bill}
	machines := []string{"machine", cli.Printable(r.Prices.Machine), h.Kafka.Machine}
	if h.MSK != nil {
		names = append(names, "MSK")
		bills = append(bills, h.MSK.Bill)
		machines = append(machines, h.MSK.Machine)
	}
	rows := r.itemRows(names, bills)
	for i, usage := range append([]string{"WEIR'S USAGE"}, r.describeUsage()...) {
		rows[i] = append(rows[i], usage)
	}
	if r.Prices.Machine != "" {
		rows = append(rows, machines)
	}
	for i := range rows {
		rows[i] = append(rows[i], make([]string, len(rows[0])-len(rows[i]))...)
	}
	return cli.FormatCostTable(rows, len(bills)) + "\n" + h.Verdict + "\n- " + strings.Join(h.Conditions, "\n- ") + "\n"
}

// itemRows returns a heading, the items and the totals, with a column for each bill.
func (r *pricedUsage) itemRows(names []string, bills []cost.Bill) [][]string {
	rows := [][]string{append([]string{r.Currency + " PER " + strings.ToUpper(r.Period)}, names...)}
	add := func(name string, amount func(cost.Bill) string) {
		row := []string{name}
		for _, b := range bills {
			row = append(row, amount(b))
		}
		rows = append(rows, row)
	}
	for i, line := range r.Weir.Lines() {
		add(line.Name, func(b cost.Bill) string { return r.money(b.Lines()[i].Amount) })
	}
	add("total", func(b cost.Bill) string { return r.money(b.Total) })
	add("per month", func(b cost.Bill) string { return fmt.Sprintf("%.2f", b.Total*r.Prices.MonthHours/r.Usage.Hours) })
	return rows
}

// describeUsage has a text for each of a bill's Lines.
func (r *pricedUsage) describeUsage() []string {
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
	return used
}

// baselineTables renders the other Kafka clusters, if they were asked for. otherMethod introduces the totals by the
// other storage method.
func (r *pricedUsage) baselineTables(otherMethod string) string {
	if !r.showsBaselines {
		return ""
	}
	items := r.itemRows([]string{"WEIR", "KAFKA, PUBLISHED METHOD"}, []cost.Bill{r.Weir, r.Kafka})
	totals, traffic := r.Baselines.Table(r.decimals()), r.Baselines.TrafficTable()
	return "\nIn the next three tables, Kafka has three replicas and dedicated controllers, whatever weir's durability " +
		"is.\nThe published method is that of AutoMQ's cost report, which has no tiered storage.\n\n" +
		cli.FormatCostTable(items, 2) +
		fmt.Sprintf("%s: weir %s, Kafka %s.\n\n",
			otherMethod, r.money(r.OtherMethod.Weir.Total), r.money(r.OtherMethod.Kafka.Total)) +
		cli.FormatCostTable(totals, len(totals[0])-1) + "\n" + cli.FormatCostTable(traffic, len(traffic[0])-1)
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
		p.DescribeMachine()+" A node's volumes are its WAL and metadata log, without a boot disk.",
		"Topics share the object storage by stored bytes, and all else by bytes in plus out.")
	return r
}

// text renders the report with at most top topics, or with all if top is 0.
func (r *meterReport) text(top int) string {
	measured := time.Duration(r.MeasuredSeconds * float64(time.Second)).Round(100 * time.Millisecond)
	text := fmt.Sprintf("cluster %s, measured for %s: %s/s in, %s/s out\nconnections at the peak: %d\n\n",
		r.Cluster, measured, cli.FormatGiB(r.Usage.Traffic.InGiB/3600), cli.FormatGiB(r.Usage.Traffic.OutGiB/3600),
		r.PeakConnections) + r.billTable()
	if measured < steadySample {
		text += fmt.Sprintf("- The month repeats these %s, and with them any restart or move. Before you quote it, "+
			"measure with --duration 10m.\n", measured)
	}
	return text + r.baselineTables("Storage is integrated over time. With the final bytes charged throughout") + "\n" +
		r.zoneTable() + r.topicTable(top) + r.walPolicyTable("measured", walMeterNote) + r.assumptionList() +
		formatCostList("Warning, the bill is incomplete", r.Missing) +
		formatCostList("Warning, zones are unknown", r.ZoneWarnings)
}

// steadySample is the shortest measurement that the requests of one restart do not dominate.
const steadySample = 5 * time.Minute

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
	rows := [][]string{{"TOPIC", "PARTITIONS", "IN/S", "OUT/S", "STORED", r.Currency + " PER HOUR"}}
	row := func(t cost.TopicBill) []string {
		return []string{t.Name, fmt.Sprint(t.Partitions), cli.FormatGiB(t.InGiB / 3600), cli.FormatGiB(t.OutGiB / 3600),
			cli.FormatGiB(t.Stored.FinalGiB), r.money(t.Weir)}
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
	return cli.FormatCostTable(append(append(rows, unallocated...), row(total)), 5)
}

func formatCostList(title string, items []string) string {
	if len(items) == 0 {
		return ""
	}
	return "\n" + title + ":\n- " + strings.Join(items, "\n- ") + "\n"
}

func formatPercent(fraction float64) string { return cli.FormatAmount(100*fraction) + "%" }
