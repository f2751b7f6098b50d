package storecheck

import (
	"bufio"
	"context"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/cost"
)

const scrapeTimeout = 2 * time.Second

// metrics are the values of one node, by series.
type metrics map[string]float64

// scrape reads the metrics of the node whose HTTP address is addr.
func scrape(ctx context.Context, addr string) (metrics, error) {
	ctx, cancel := context.WithTimeout(ctx, scrapeTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/metrics", nil)
	if err != nil {
		return nil, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }() // it was only read
	values := metrics{}
	lines := bufio.NewScanner(resp.Body)
	for lines.Scan() {
		series, value, _ := strings.Cut(lines.Text(), " ")
		values[series], _ = strconv.ParseFloat(value, 64) // a comment counts as zero
	}
	return values, lines.Err()
}

func (m metrics) requests() cost.Requests {
	return cost.Requests{
		Put:    m[`weir_billable_requests_total{class="put"}`],
		Get:    m[`weir_billable_requests_total{class="get"}`],
		Delete: m[`weir_billable_requests_total{class="delete"}`],
	}
}

func (m metrics) readBytes() float64 {
	return m[`weir_store_bytes_total{op="get"}`] + m[`weir_wal_store_bytes_total{op="get"}`]
}
