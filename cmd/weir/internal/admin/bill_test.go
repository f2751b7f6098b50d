package admin

import (
	"context"
	"encoding/binary"
	"encoding/csv"
	"encoding/json"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/cost/costfile"
	"github.com/weirmq/weir/broker/usage"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
)

func TestBillPeriods(t *testing.T) {
	now := time.Date(2026, 3, 15, 10, 30, 0, 0, time.UTC)
	for _, c := range []struct{ from, to, want string }{
		{"", "", "2026-03-01T00:00:00Z 2026-03-15T11:00:00Z"},
		{"", "2026-03", "2026-02-01T00:00:00Z 2026-03-01T00:00:00Z"},
		{"2024-02-29", "2024-02-29T05", "2024-02-29T00:00:00Z 2024-02-29T05:00:00Z"},
		{"2026-03-01T00:00+08:00", "2026-03-01 07:00", "2026-02-28T16:00:00Z 2026-03-01T07:00:00Z"},
		{"2026-03-01T05:30:00+05:30", "", "2026-03-01T00:00:00Z 2026-03-15T11:00:00Z"},
		{"2026-02-29", "", `--from "2026-02-29": not a valid date`},
		{"", "01/02/2026", `--to "01/02/2026": not a valid date`},
		{"2026-03-01T10:15:00Z", "", "use 2026-03-01T10:00:00Z or 2026-03-01T11:00:00Z"},
		{"2026-03-01T10:00:00.5Z", "", "whole hours"},
		{"1969-12", "", "between 1970 and 9999"},
		{"2026-03-01", "2026-03-01", "--to is not included"},
		{"2026-04", "", "is empty"},
	} {
		from, to, err := billPeriod(c.from, c.to, now)
		got := formatHour(from) + " " + formatHour(to)
		if err != nil {
			got = err.Error()
		}
		assert.Contains(t, got, c.want)
	}
}

func TestNamesStayTextInASpreadsheet(t *testing.T) {
	for _, name := range []string{"007", "1e5", "2026-03", "mar-1", "sept2", "june-1-26", "true", "=1+1", "@a", "-x"} {
		assert.Equal(t, "'"+name, spreadsheetText(name))
	}
	for _, name := range []string{"shop", "market-1", "may", "truest", "e5"} {
		assert.Equal(t, name, spreadsheetText(name))
	}
	assert.Equal(t, `'"a\x1b[2J"`, spreadsheetText("a\x1b[2J"))
}

func TestTheBillOfTheManual(t *testing.T) {
	const gib = 1 << 30
	tariff, err := costfile.ParseTariff("", []byte(costfile.ExampleTariffYAML))
	require.NoError(t, err)
	from, to, err := billPeriod("2026-03", "2026-04", time.Time{})
	require.NoError(t, err)
	rows := []usage.Row{{Tenant: "archive", From: from, To: to}, {Tenant: "shop", From: from, To: to}}
	rows[0].StoredByteSeconds = 73_000 * gib * 3600
	rows[1].Counts = usage.Counts{
		Requests: 1e7, BytesIn: 100 * gib, BytesOut: 300 * gib, ConnectionMs: 36e9, StoredByteSeconds: 7300 * gib * 3600,
	}
	var table, sheet strings.Builder
	require.NoError(t, newBillReport(tariff, from, to, rows, "").writeTable(&table, false))
	manual, err := os.ReadFile("../../../../docs/operate/billing.md")
	require.NoError(t, err)
	require.Contains(t, string(manual), table.String())
	require.NoError(t, newBillReport(tariff, from, to, rows, "").writeTable(&table, true))
	require.Contains(t, table.String(), "\nshop     2026-03-01 00:00  10000000  ")

	require.NoError(t, newBillReport(tariff, from, to, rows, "shop").writeCSV(&sheet))
	require.Equal(t, "tenant,from,to,requests,bytes_in,bytes_out,connection_seconds,stored_byte_seconds,amount,currency\n"+
		"shop,2026-03-01T00:00:00Z,2026-04-01T00:00:00Z,10000000,107374182400,322122547200,36000000.000,"+
		"28217935134720000,10.30,USD\n", sheet.String())
}

func TestBillOfAServer(t *testing.T) {
	s := startTenantServer(t)
	prices := filepath.Join(t.TempDir(), "prices.yaml")
	example, err := runWeir("bill", "prices")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(prices, []byte(strings.Replace(example, "0.40", "1000000", 1)), 0o600))
	bill := func(user string, flags ...string) (string, error) {
		return s.as(user).Try("", append([]string{"bill", "--prices", prices}, flags...)...)
	}
	out, err := bill("admin")
	require.NoError(t, err)
	require.Contains(t, out, "(total)")

	s.create("007", "").Write(strings.Repeat("x", 5000), "produce", "orders")
	s.create("other", "")
	s.admin.Write(tenantTestPassword, "user", "set", "nobody")
	for _, user := range []string{"other", "nobody"} {
		_, err = bill(user)
		require.ErrorContains(t, err, "only operators may read usage")
	}
	_, err = bill("admin", "--tenant", "othre")
	require.ErrorContains(t, err, `--tenant "othre" has no usage`)
	_, err = bill("admin", "--tenant", "other", "--from", "2020-01", "--to", "2020-02")
	require.NoError(t, err, "an idle tenant owes nothing")
	s.admin.Run("tenant delete 007 --delete-data")

	period := []string{"--from", "2020-01", "--to", "2999-01", "--tenant", "007"}
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		out, err := bill("admin", append(period, "--json")...)
		require.NoError(t, err)
		var report billReport
		require.NoError(t, json.Unmarshal([]byte(out), &report))
		require.Len(t, report.Lines, 1)
		require.Greater(t, report.Total.Requests, uint64(3))
		require.Equal(t, cli.Decimal(int64(report.Total.Requests))+".00", report.Total.Amount)
		require.Len(t, report.Warnings, 1)
	}, time.Minute, 100*time.Millisecond)
	out, err = bill("admin", append(period, "--csv", "--by", "hour")...)
	require.NoError(t, err)
	lines, err := csv.NewReader(strings.NewReader(out)).ReadAll()
	require.NoError(t, err)
	require.Equal(t, "'007", lines[1][0])
}

// cutConn ends within the response to a fetch, unless another connection has done so.
type cutConn struct {
	net.Conn
	done *atomic.Bool
	rest atomic.Pointer[io.LimitedReader]
}

func (c *cutConn) Write(request []byte) (int, error) {
	if kmsg.Key(binary.BigEndian.Uint16(request[4:])) == kmsg.Fetch && !c.done.Swap(true) {
		c.rest.Store(&io.LimitedReader{R: c.Conn, N: 10})
	}
	return c.Conn.Write(request)
}

func (c *cutConn) Read(p []byte) (int, error) {
	if rest := c.rest.Load(); rest != nil {
		return rest.Read(p)
	}
	return c.Conn.Read(p)
}

func TestABillSurvivesABrokenConnection(t *testing.T) {
	s := startTenantServer(t)
	s.create("shop", "").Write("x", "produce", "orders")
	var cut atomic.Bool
	client := s.client("admin", kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return &cutConn{Conn: conn, done: &cut}, nil
	}))
	for ctx := s.context(); !cut.Load(); { // there is no fetch until the topic exists
		require.NoError(t, (&usageReader{client: client, tally: usage.NewTally(0, 1, 0)}).readAll(ctx))
	}
}
