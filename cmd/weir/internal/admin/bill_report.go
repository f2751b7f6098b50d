package admin

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"math/big"
	"regexp"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/broker/usage"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
)

// billSettling is how long after an hour its usage is normally stored.
const billSettling = 2 * time.Minute

// billReport is the output of weir bill. Amounts are text, so that no reader of the JSON rounds them again.
type billReport struct {
	Prices   string     `json:"prices"`
	Currency string     `json:"currency"`
	From     time.Time  `json:"from"`
	To       time.Time  `json:"to"`
	Lines    []billLine `json:"lines"`
	Total    billUsage  `json:"total"`
	Warnings []string   `json:"warnings"`
}

type billLine struct {
	Tenant string    `json:"tenant"`
	From   time.Time `json:"from"`
	To     time.Time `json:"to"`
	billUsage
}

type billUsage struct {
	Requests          uint64      `json:"requests"`
	BytesIn           uint64      `json:"bytes_in"`
	BytesOut          uint64      `json:"bytes_out"`
	ConnectionSeconds json.Number `json:"connection_seconds"`
	StoredByteSeconds *big.Int    `json:"stored_byte_seconds"`
	Amount            string      `json:"amount"`
}

func newBillUsage(used usage.Total, amount string) billUsage {
	seconds := json.Number(fmt.Sprintf("%d.%03d", used.ConnectionMs/1000, used.ConnectionMs%1000))
	return billUsage{used.Requests, used.BytesIn, used.BytesOut, seconds, used.Stored(), amount}
}

// newBillReport prices the rows of one tenant, or of all. The total adds the amounts as they are printed.
func newBillReport(t *usage.Tariff, from, to usage.Hour, rows []usage.Row, tenant string) *billReport {
	r := &billReport{
		Prices: t.Name, Currency: t.Currency, From: from.Time(), To: to.Time(), Lines: []billLine{}, Warnings: []string{},
	}
	var used usage.Total
	var sum big.Rat
	for _, row := range rows {
		if tenant != "" && row.Tenant != tenant {
			continue
		}
		amount := t.Amount(row.Total)
		used.Add(row.Total)
		sum.Add(&sum, amount)
		r.Lines = append(r.Lines,
			billLine{row.Tenant, row.From.Time(), row.To.Time(), newBillUsage(row.Total, amount.FloatString(t.Decimals))})
	}
	r.Total = newBillUsage(used, sum.FloatString(t.Decimals))
	return r
}

func (r *billReport) addWarnings(now time.Time) {
	if r.To.Add(billSettling).After(now) {
		r.Warnings = append(r.Warnings, "the period is not over or has just ended, so its usage may still grow")
	}
}

func (r *billReport) writeTable(w io.Writer, withTimes bool) error {
	rows := [][]string{{"TENANT", "FROM", "REQUESTS", "IN", "OUT", "CONNECTED", "STORED", r.Currency}}
	add := func(name, from string, u billUsage) {
		seconds, _ := u.ConnectionSeconds.Float64() // newBillUsage wrote it
		stored, _ := u.StoredByteSeconds.Float64()
		connected := cli.FormatAmount(seconds/3600) + " h"
		if seconds < 3600 {
			connected = cli.FormatAmount(seconds) + " s"
		}
		rows = append(rows, []string{name, from, fmt.Sprint(u.Requests), cli.FormatGiB(float64(u.BytesIn) / cost.GiB),
			cli.FormatGiB(float64(u.BytesOut) / cost.GiB), connected, cli.FormatGiB(stored/3600/cost.GiB) + "-h", u.Amount})
	}
	const hour = "2006-01-02 15:04"
	for _, line := range r.Lines {
		add(cli.Printable(line.Tenant), line.From.Format(hour), line.billUsage)
	}
	add("(total)", "", r.Total)
	if !withTimes {
		for i, row := range rows {
			rows[i] = slices.Delete(row, 1, 2)
		}
	}
	_, err := fmt.Fprintf(w, "From %s up to %s UTC. Prices: %s\n\n%s", r.From.Format(hour), r.To.Format(hour), r.Prices,
		cli.FormatCostTable(rows, len(rows[0])-1))
	return err
}

// writeCSV leaves out the total, so that a column can be summed.
func (r *billReport) writeCSV(w io.Writer) error {
	out := csv.NewWriter(w)
	_ = out.Write([]string{ // Error reports a failed write
		"tenant", "from", "to", "requests", "bytes_in", "bytes_out", "connection_seconds", "stored_byte_seconds", "amount",
		"currency",
	})
	for _, l := range r.Lines {
		_ = out.Write([]string{
			spreadsheetText(l.Tenant), l.From.Format(time.RFC3339), l.To.Format(time.RFC3339), fmt.Sprint(l.Requests),
			fmt.Sprint(l.BytesIn), fmt.Sprint(l.BytesOut), l.ConnectionSeconds.String(), l.StoredByteSeconds.String(),
			l.Amount, r.Currency,
		})
	}
	out.Flush()
	return out.Error()
}

// spreadsheetValue matches what a spreadsheet may take for a formula, a number, a truth value or a date.
var spreadsheetValue = regexp.MustCompile(`(?i)^([^a-z]|(true|false)$|` +
	`(jan(uary)?|feb(ruary)?|mar(ch)?|apr(il)?|may|june?|july?|aug(ust)?|sep(t|tember)?|oct(ober)?|(nov|dec)(ember)?)` +
	`[-\d]+$)`)

func spreadsheetText(name string) string {
	name = cli.Printable(name)
	if spreadsheetValue.MatchString(name) {
		return "'" + name
	}
	return name
}
