package server

import (
	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/broker/node"
)

var (
	metricBillable    = counter("billable_requests_total", "Object store requests, by price class.", "class")
	metricStored      = gauge("stored_bytes", "Bytes of the cluster in the object store; from the controller leader.")
	metricWALVolumes  = gauge("wal_volume_bytes", "Capacity of the cluster's WAL volumes; from the controller leader.")
	metricRequestCost = counter("cost_requests_total", "Cost of this node's object store requests.", "currency")
	metricHourlyCost  = gauge("cost_per_hour", "Hourly cost of instances, volumes and storage.", "item", "currency")
)

// collectCost exports each cost from one node only, so that the sum over all nodes is the cluster's.
func collectCost(n *node.Node, prices cost.Prices, emit emitFunc) {
	reading := node.BaseUsage(n)
	emit(metricBillable, reading.Requests.Put, "put")
	emit(metricBillable, reading.Requests.Get, "get")
	emit(metricBillable, reading.Requests.Delete, "delete")
	collectZoneTraffic(reading.Zones, emit)
	hour := cost.Usage{
		Hours: 1, OnDemandHours: oneIf(!reading.Spot), SpotHours: oneIf(reading.Spot),
		ControllerHours: oneIf(reading.ControllerOnly && !reading.Spot),
		VolumeGiBHours:  float64(reading.MetadataBytes) / cost.GiB, Requests: reading.Requests, WALStore: reading.WALStore,
		Zonal: reading.Zonal,
	}
	if inventory, ok := leaderInventory(n); ok {
		emit(metricStored, float64(inventory.StoredBytes))
		emit(metricWALVolumes, float64(inventory.WALBytes))
		hour.VolumeGiBHours += float64(inventory.WALBytes) / cost.GiB
		hour.Stored.FinalGiB = float64(inventory.StoredBytes) / cost.GiB
	}
	bill := prices.Bill(hour, cost.FinalBytes)
	emit(metricRequestCost, bill.Requests, prices.Currency)
	emit(metricHourlyCost, bill.OnDemand+bill.Spot, "instances", prices.Currency)
	emit(metricHourlyCost, bill.Volumes, "volumes", prices.Currency)
	emit(metricHourlyCost, bill.Storage, "storage", prices.Currency)
}

func leaderInventory(n *node.Node) (cost.Inventory, bool) {
	if c := n.Controller(); c != nil {
		if leads, _ := c.Leads(); leads {
			return n.RecentInventory()
		}
	}
	return cost.Inventory{}, false
}
