package storecheck

import (
	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/broker/cost/costfile"
	"github.com/weirmq/weir/objectstore"
)

// reportPrice adds up the requests of this process and of the local cluster.
func (c *checker) reportPrice() {
	if c.isDirectory() {
		return
	}
	totals := c.meter.Totals()
	requests := cost.CountRequests(totals)
	readBytes := float64(totals[objectstore.OpGet].Bytes)
	for _, node := range c.nodeMetrics {
		requests = requests.Add(node.requests())
		readBytes += node.readBytes()
	}
	bill := costfile.USDPrices().Bill(cost.Usage{Requests: requests}, cost.FinalBytes)
	c.report.pass("Price", "This check costs %.3f USD on S3 Standard, for %.0f PUTs and LISTs and %.0f GETs and HEADs.\n"+
		"It read %.0f MiB, which a cloud also bills if they leave its region.",
		bill.Requests, requests.Put, requests.Get, readBytes/(1<<20))
}
