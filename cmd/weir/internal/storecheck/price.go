package storecheck

import (
	"bufio"
	"context"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/weirmq/weir/internal/elastic/cost"
	"github.com/weirmq/weir/internal/elastic/cost/costfile"
	"github.com/weirmq/weir/localcluster"
	"github.com/weirmq/weir/objectstore"
)

// usage is what one process has asked of the store.
type usage struct {
	requests  cost.Requests
	readBytes float64
}

// readUsage notes the counters of a node. If the node does not respond, the price lacks its latest requests.
func (c *checker) readUsage(ctx context.Context, node *localcluster.Node) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+node.HTTP+"/metrics", nil)
	if err != nil {
		return
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return
	}
	defer func() { _ = resp.Body.Close() }() // it was only read
	metrics := map[string]float64{}
	for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
		series, value, _ := strings.Cut(lines.Text(), " ")
		metrics[series], _ = strconv.ParseFloat(value, 64) // a comment counts as zero
	}
	c.nodeUsage[node.ID] = usage{
		requests: cost.Requests{
			Put:    metrics[`weir_billable_requests_total{class="put"}`],
			Get:    metrics[`weir_billable_requests_total{class="get"}`],
			Delete: metrics[`weir_billable_requests_total{class="delete"}`],
		},
		readBytes: metrics[`weir_store_bytes_total{op="get"}`] + metrics[`weir_wal_store_bytes_total{op="get"}`],
	}
}

// reportPrice adds up the requests of this process and of the local cluster.
func (c *checker) reportPrice() {
	if c.isDirectory() {
		return
	}
	totals := c.meter.Totals()
	requests := cost.CountRequests(totals)
	readBytes := float64(totals[objectstore.OpGet].Bytes)
	for _, node := range c.nodeUsage {
		requests = requests.Add(node.requests)
		readBytes += node.readBytes
	}
	bill := costfile.USDPrices().Bill(cost.Usage{Requests: requests}, cost.FinalBytes)
	c.report.pass("Price", "This check costs %.3f USD on S3 Standard, for %.0f PUTs and LISTs and %.0f GETs and HEADs.\n"+
		"It read %.0f MiB, which a cloud also bills if they leave its region.",
		bill.Requests, requests.Put, requests.Get, readBytes/(1<<20))
}
