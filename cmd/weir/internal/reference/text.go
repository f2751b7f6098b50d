package reference

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/weirmq/weir/broker/cost"
)

// Table is a titled table of text. Its first row is the header and its first column names the rows.
type Table struct {
	Title string
	Rows  [][]string
}

// Fact is one named measurement, as text.
type Fact struct{ Name, Value string }

// Column is one system's bill.
type Column struct {
	Name string
	Bill cost.Bill
}

// Title names the run.
func (r *Report) Title() string {
	name := "Workload " + r.Workload
	if r.Workload == referenceName {
		name = "Reference day"
	}
	if r.WholeDay() {
		return name + " (simulated)"
	}
	return fmt.Sprintf("%s, short form of %d minutes (simulated)", name, r.ToMinute-r.FromMinute)
}

// Notes say what the run covers.
func (r *Report) Notes() []string {
	either := func(first bool, a, b string) string {
		if first {
			return a
		}
		return b
	}
	roles := either(r.ControllerCapacity == 0, "small controller-only nodes",
		fmt.Sprintf("controllers at %.4g%% capacity", 100*r.ControllerCapacity))
	notes := []string{
		fmt.Sprintf("Seed %d; %s; %s; each simulated record stands for %g MiB.",
			r.Seed, r.Describe(), roles, float64(r.RecordBytes)/mib),
		fmt.Sprintf("An instance boots in %v to %v; a volume attaches within %v and detaches within %v.",
			r.Cloud.Boot, r.Cloud.Boot+bootJitter, r.Cloud.Attach, r.Cloud.Detach),
		fmt.Sprintf("Producers have %s, %s and %s.",
			either(r.tuned(), fmt.Sprintf("buffers of %g MiB, linger.ms=%g", float64(r.Buffer)/mib, 1000*r.Linger),
				"Java's defaults"),
			either(r.Keyed, "keys", "no keys"),
			either(r.SingleThreaded, "one sending thread", "a thread for each record")),
		fmt.Sprintf("A broker carries %.0f MiB/s each way. The object store takes %g ms, %s.", r.Prices.Capacity()/mib,
			1000*r.StoreLatency, either(r.Store == PlainStore, "whatever the size",
				fmt.Sprintf("with a tail and %d MB/s for each request", requestRate/1_000_000))),
		fmt.Sprintf("Autoscaler: headroom %s, schedule %s.", r.Headroom, cmp.Or(r.Schedule, "none")),
		strings.TrimSpace(fmt.Sprintf("Prices: %s. %s", r.Prices.Name, r.Prices.Note)),
	}
	if !r.WholeDay() {
		notes = append(notes, fmt.Sprintf("This is %s to %s, with a peak of %.0f MiB/s; its bills cannot be compared "+
			"with the published day's.", Clock(r.FromMinute), Clock(r.ToMinute), r.Usage.Traffic.PeakIn/mib))
	}
	for _, warning := range r.Warnings {
		notes = append(notes, "Warning: "+warning+".")
	}
	return notes
}

// Columns returns the bills by the published method.
func (r *Report) Columns() []Column {
	columns := []Column{{"weir", r.Bill.Weir}}
	if r.Estimate != nil {
		columns = append(columns, Column{"weir (calculated)", *r.Estimate})
	}
	if r.Published != nil {
		columns = append(columns, Column{"AutoMQ (published)", *r.Published})
	}
	return append(columns, Column{"Kafka", r.Bill.Kafka})
}

// Tables returns the bills by the published method, the bills by the time integral, and the sensitivity of the first
// to request prices.
func (r *Report) Tables() (published, integral, sensitivity Table) {
	currency := r.Prices.Currency
	published = billTable(currency, r.Columns())
	published.Title = "Bill by the published method: the final stored bytes are charged for the whole period"
	integral = billTable(currency, []Column{{"weir", r.Integral.Weir}, {"Kafka", r.Integral.Kafka}})
	integral.Title = "Bill by the time integral: each byte is charged from the time it is stored"
	sensitivity = Table{
		Title: "Sensitivity to request prices, by the published method",
		Rows:  [][]string{{"request prices", "requests, " + currency, "total, " + currency, "Kafka / weir"}},
	}
	for _, s := range r.Sensitivity {
		sensitivity.Rows = append(sensitivity.Rows,
			[]string{fmt.Sprintf("x %g", s.Factor), amount(s.Requests), amount(s.Total), ratio(r.KafkaTotal, s.Total)})
	}
	return published, integral, sensitivity
}

// BaselineTables returns the totals of every Kafka cluster, and the traffic between zones behind them.
func (r *Report) BaselineTables() []Table {
	traffic := "Traffic between zones (calculated)"
	if r.Zones > 1 {
		traffic = "Traffic between zones (weir's as the network carried it, Kafka's calculated)"
	}
	return []Table{
		{"Other Kafka clusters, and several zones (calculated from the run)", r.Baselines.Table(3)},
		{traffic, r.Baselines.TrafficTable()},
	}
}

func amount(x float64) string { return fmt.Sprintf("%.3f", x) }

func ratio(kafka, other float64) string {
	if other == 0 {
		return "-"
	}
	return fmt.Sprintf("%.2f", kafka/other)
}

// billTable lays out bills side by side. Kafka's is the last.
func billTable(currency string, columns []Column) (t Table) {
	add := func(name string, cell func(Column) string) {
		row := []string{name}
		for _, c := range columns {
			row = append(row, cell(c))
		}
		t.Rows = append(t.Rows, row)
	}
	add(currency, func(c Column) string { return c.Name })
	for i, line := range columns[0].Bill.Lines() {
		add(line.Name, func(c Column) string { return amount(c.Bill.Lines()[i].Amount) })
	}
	add("total", func(c Column) string { return amount(c.Bill.Total) })
	add("Kafka / total", func(c Column) string { return ratio(columns[len(columns)-1].Bill.Total, c.Bill.Total) })
	return t
}

// Facts returns the measurements.
func (r *Report) Facts() (facts []Fact) {
	add := func(name, format string, args ...any) {
		facts = append(facts, Fact{name, fmt.Sprintf(format, args...)})
	}
	u := &r.Usage
	add("records", "%d offered, %d lost, %d duplicated, %d undelivered; %d history violations",
		r.Records, r.Lost, r.Duplicated, r.Undelivered, r.Violations)
	add("spot losses", "%d of %d planned, %d without notice", r.SpotLosses, r.PlannedLosses, r.WithoutNotice)
	add("traffic", "%.0f GiB in, %.0f GiB out, peak %.0f MiB/s", u.Traffic.InGiB, u.Traffic.OutGiB, u.Traffic.PeakIn/mib)
	add("egress per byte in", "%.3f (Kafka with three replicas: %.3g)", r.EgressPerByte,
		cost.KafkaReplicas-1+u.Traffic.PeakOut/cmp.Or(u.Traffic.PeakIn, 1))
	add("object store", "%.0f GiB stored, %.3f bytes written per byte in", u.Stored.FinalGiB, r.WriteAmplification)
	add("requests", "%.0f PUT and LIST, %.0f GET and HEAD, %.0f DELETE", u.Requests.Put, u.Requests.Get, u.Requests.Delete)
	if u.Relay.Put > 0 {
		add("  for relay objects", "%.0f PUT, %.0f GET", u.Relay.Put, u.Relay.Get)
	}
	add("brokers", "at most %d (Kafka: always %d); %d instances launched, %d scaled in",
		r.PeakBrokers, r.Bill.KafkaBrokers, r.Launched, r.Terminated)
	add("instance hours", "%.1f on demand (%.1f controller-only), %.1f spot", u.OnDemandHours, u.ControllerHours,
		u.SpotHours)
	add("partition moves", "%d, failovers included", r.Moves)
	add("link utilisation", "mean %.2f, p99 %.2f, max %.2f; at most %g in %.1f%% of node-minutes",
		r.Utilisation.Mean, r.Utilisation.P99, r.Utilisation.Max, targetUtilisation, 100*r.WithinTarget)
	seconds := func(name string, d Distribution) {
		add(name, "p50 %.2f s, p99 %.2f s, p99.9 %.2f s, max %.2f s", d.P50, d.P99, d.P999, d.Max)
	}
	seconds("blocked in send()", r.Blocked)
	seconds("producer wait", r.Wait)
	seconds("end-to-end lag", r.Lag)
	if u.Traffic.Crossed != nil {
		crossed := u.Traffic.Crossed.Total()
		add("between zones", "%.2f GiB, %.2f%% of the bytes in", crossed, 100*crossed/cmp.Or(u.Traffic.InGiB, 1))
	}
	if s := r.Steady; s != nil {
		add("steady run", "%v at %.0f MiB/s on %d brokers, with 128 KiB records, a %g ms store and no losses",
			steadyLength, s.Rate/mib, s.Brokers, 1000*r.StoreLatency)
		add("  acknowledgement", "p50 %.0f ms, p99 %.0f ms", 1000*s.Acknowledgement.P50, 1000*s.Acknowledgement.P99)
		add("  delivery", "p50 %.0f ms, p99 %.0f ms", 1000*s.Delivery.P50, 1000*s.Delivery.P99)
		add("  between zones", "%.2f%% of the bytes in", 100*s.CrossedPerByte)
		add("  per broker", "%.1f WAL PUT/s, %.1f relay PUT/s, %.1f relay GET/s", s.WAL.Put, s.Relay.Put, s.Relay.Get)
		add("  extrapolated", "%.0f PUT and %.0f GET of the billed requests", r.Extrapolated.Put, r.Extrapolated.Get)
	}
	add("longest backlog", "%d s", r.Backlog)
	add("expired records", "%d (%.2f%%): %d after max.block.ms, %d after delivery.timeout.ms", r.Expired,
		100*float64(r.Expired)/float64(max(1, r.Records)), r.ExpiredBlocked, r.Expired-r.ExpiredBlocked)
	add("service bounds", "lag p99 %v, lag %v, producer wait %v, %d expired records",
		r.Bounds.LagP99, r.Bounds.Lag, r.Bounds.Wait, r.Bounds.Expired)
	add("simulation", "%d events, hash %s", r.Events, r.Hash)
	for _, exit := range r.Exits {
		add("unexpected exit", "%s", exit)
	}
	for _, example := range r.Examples {
		add("violation", "%s", example)
	}
	return facts
}

// Outcome is the verdict in one line.
func (r *Report) Outcome() string {
	switch {
	case r.OK && r.Expired > 0:
		return "PASS: every record that did not expire was stored and consumed exactly once, in order and in time"
	case r.OK:
		return "PASS: every record was stored and consumed exactly once, in order and in time"
	case !r.ok():
		return "FAIL: records were lost, duplicated, undelivered or out of order; the bill is void"
	case len(r.Breaches) > 0:
		return "FAIL on service: " + strings.Join(r.Breaches, "; ")
	}
	return "FAIL: some planned spot losses found no spot broker that led a partition"
}

// String returns the report for a terminal.
func (r *Report) String() string {
	var b strings.Builder
	b.WriteString(r.Title() + "\n" + strings.Join(r.Notes(), "\n") + "\n")
	published, integral, sensitivity := r.Tables()
	for _, t := range slices.Concat([]Table{published}, r.BaselineTables(), []Table{integral, sensitivity}) {
		b.WriteString("\n" + t.Title + "\n")
		w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', tabwriter.AlignRight)
		for _, row := range t.Rows {
			_, _ = fmt.Fprintf(w, "%-24s\t%s\t\n", row[0], strings.Join(row[1:], "\t")) // a Builder does not fail
		}
		_ = w.Flush()
	}
	b.WriteString("\nAssumptions\n  " + strings.Join(r.Baselines.Assumptions, "\n  ") + "\n\nMeasured\n")
	for _, f := range r.Facts() {
		fmt.Fprintf(&b, "  %-20s%s\n", f.Name, f.Value)
	}
	return b.String() + "\n" + r.Outcome() + "\n"
}
