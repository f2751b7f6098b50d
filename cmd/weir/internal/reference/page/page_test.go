package page_test

import (
	"encoding/xml"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/cmd/weir/internal/reference"
	"github.com/weirmq/weir/cmd/weir/internal/reference/page"
)

func report() *reference.Report {
	r := &reference.Report{
		OK: true, Total: 2, KafkaTotal: 20, FromMinute: 60, ToMinute: 62, PeakBrokers: 5, SpotLosses: 2,
		Prices:      cost.Prices{Name: `<script>alert("x")</script>`, Currency: "CNY"},
		Bill:        cost.Comparison{Weir: cost.Bill{Spot: 2, Total: 2}, Kafka: cost.Bill{Volumes: 20, Total: 20}},
		Sensitivity: []reference.Sensitivity{{Factor: 10, Requests: 3, Total: 5}},
		Samples:     []reference.Sample{{Minute: 61, Produced: 50 << 20, Brokers: 3}, {Minute: 62, Brokers: 5}},
		Losses:      []reference.SpotLoss{{Second: 3630, Instance: "<i>"}, {Second: 3719, Notice: true}},
	}
	r.Usage.Traffic.PeakIn = 50 << 20
	return r
}

func TestChartPlotsSamplesAndLosses(t *testing.T) {
	type element struct {
		Points string `xml:"points,attr"`
		X      string `xml:"cx,attr"`
		Title  string `xml:"title"`
	}
	var svg struct {
		Title   string    `xml:"title"`
		Lines   []element `xml:"polyline"`
		Circles []element `xml:"circle"`
	}
	require.NoError(t, xml.Unmarshal([]byte(page.Chart(report())), &svg))
	require.Contains(t, svg.Title, "short form of 2 minutes (simulated)")
	require.Equal(t, []element{
		{Points: "56,98.0 496.0,98.0 936.0,258.0"}, {Points: "56,378.0 496.0,378.0 936.0,306.0"},
	}, svg.Lines)
	require.Len(t, svg.Circles, 4, "two losses and the legend")
	require.Equal(t, element{X: "276.0", Title: "01:00: <i>, leading 0 partitions"}, svg.Circles[0])
}

func TestPageIsSelfContainedAndEscaped(t *testing.T) {
	html, err := page.HTML(report())
	require.NoError(t, err)
	for _, want := range []string{"<svg", "&lt;script&gt;", "width: 10.00%", "<td>5.000</td><td>4.00</td>", "PASS"} {
		require.Contains(t, html, want)
	}
	require.NotContains(t, html, "<script")
	require.Equal(t, 1, strings.Count(html, "://"), "the SVG namespace is the only URL")
}

func TestFailedRunWithZeroPrices(t *testing.T) {
	r := report()
	r.OK, r.Lost, r.Bill, r.Sensitivity[0].Total = false, 1, cost.Comparison{}, 0
	html, err := page.HTML(r)
	require.NoError(t, err)
	require.Contains(t, page.Chart(r), "FAIL")
	for _, bad := range []string{"PASS", "NaN", "Inf", "ZgotmplZ"} {
		require.NotContains(t, html, bad)
	}
}
