package cost

import (
	"fmt"
	"slices"
)

// defaultZones is the spread that Baselines shows for usage that was in one zone.
const defaultZones = 3

// Baselines compares weir with three Kafka clusters, each in one zone and spread over several.
type Baselines struct {
	Currency string `json:"currency"`
	Zones    int    `json:"zones"` // of the spread: the usage's, or three if it has one

	Weir             Baseline `json:"weir"`
	Published        Baseline `json:"kafka_published"`
	SmallControllers Baseline `json:"kafka_small_controllers"`
	Tiered           Baseline `json:"kafka_tiered"` // also with small controllers

	WeirTraffic             CrossZone `json:"weir_cross_zone"`
	KafkaTraffic            CrossZone `json:"kafka_cross_zone"`
	FollowerFetchingTraffic CrossZone `json:"kafka_follower_fetching_cross_zone"`

	Assumptions []string `json:"assumptions"`
}

// Baseline is the cost of one system.
type Baseline struct {
	Name    string `json:"name"`
	Brokers int    `json:"brokers,omitempty"` // of Kafka
	Machine string `json:"machine,omitempty"` // of the brokers, if the price table names it
	Bill    Bill   `json:"bill"`              // in one zone

	OneZone     Total `json:"one_zone"`
	AcrossZones Total `json:"across_zones"`
	// FollowerFetching is AcrossZones with Kafka's consumers reading from their own zone.
	FollowerFetching Total `json:"follower_fetching"`
	// RackAware is FollowerFetching with Kafka's producers writing to their own zone. It needs Traffic.Keyless.
	RackAware Total `json:"rack_aware_producers,omitzero"`
}

// Total is a bill's total, and its ratio to weir's in the same zones.
type Total struct {
	Amount float64 `json:"total"`
	Ratio  float64 `json:"to_weir"` // 0 if weir's total is 0
}

// Baselines prices weir's usage, and the Kafka clusters that carry the same traffic and store the same data.
func (p Prices) Baselines(u Usage, k Kafka, m Method) Baselines {
	single, spread := u, u
	single.Traffic.Zones, single.Traffic.Crossed = 1, nil
	single.Requests = u.Requests.Add(u.Relay.Scale(-1))
	if spread.Traffic.Zones < 2 {
		spread.Traffic.Zones, spread.Traffic.Crossed = defaultZones, nil
	}
	weir, weirSpread := p.Bill(single, m), p.Bill(spread, m)
	baseline := func(name string, inOne, across, fetching Bill) Baseline {
		return Baseline{
			Name: name, Bill: inOne,
			OneZone:          Total{inOne.Total, share(inOne.Total, weir.Total)},
			AcrossZones:      Total{across.Total, share(across.Total, weirSpread.Total)},
			FollowerFetching: Total{fetching.Total, share(fetching.Total, weirSpread.Total)},
		}
	}
	kafka := func(name string, setup kafkaSetup) Baseline {
		fetching := setup
		fetching.followerFetching = true
		b := baseline(name, setup.bill(p, single, m), setup.bill(p, spread, m), fetching.bill(p, spread, m))
		if u.Traffic.Keyless {
			fetching.rackAware = true
			total := fetching.bill(p, spread, m).Total
			b.RackAware = Total{total, share(total, weirSpread.Total)}
		}
		on := setup.onCheapest(p, u.Traffic)
		b.Brokers, b.Machine = setup.brokers(on, u.Traffic), on.Machine
		return b
	}
	b := Baselines{
		Currency: p.Currency, Zones: spread.Traffic.Zones,
		Weir:             baseline("weir", weir, weirSpread, weirSpread),
		Published:        kafka("Kafka, published method", kafkaSetup{Kafka: k}),
		SmallControllers: kafka("Kafka, small controllers", kafkaSetup{Kafka: k, smallControllers: true}),
		Tiered:           kafka("Kafka, tiered storage", kafkaSetup{Kafka: k, smallControllers: true, tiered: true}),

		WeirTraffic:             spread.Traffic.weirCrossZone(),
		KafkaTraffic:            spread.Traffic.kafkaCrossZone(false),
		FollowerFetchingTraffic: spread.Traffic.kafkaCrossZone(true),
	}
	b.Weir.Machine = p.Machine
	b.Assumptions = append(b.machineAssumptions(p), b.assumptions(p, k)...)
	if u.Traffic.Keyless {
		b.Weir.RackAware = b.Weir.AcrossZones
		b.Assumptions = append(b.Assumptions,
			"Records have no keys, so Kafka's producers can also be rack-aware. Only its replication then crosses zones.")
	}
	if spread.Traffic.Crossed != nil {
		b.Assumptions = append(b.Assumptions, "weir's total for 1 zone keeps the brokers that it has in several.")
	}
	return b
}

func (b Baselines) machineAssumptions(p Prices) (list []string) {
	if len(p.Machines) > 0 {
		list = append(list, fmt.Sprintf("weir runs on %s. Kafka gets its cheapest machine: %s, or with tiered storage %s.",
			b.Weir.Machine, b.Published.Machine, b.Tiered.Machine))
	}
	if slices.ContainsFunc(p.Machines, func(m Machine) bool { return m.Cores > 0 }) {
		list = append(list, fmt.Sprintf("Kafka needs %v of CPU for each MiB that it sends. Its disks are never the limit.",
			KafkaCPUPerMiB))
	}
	return list
}

func (b Baselines) assumptions(p Prices, k Kafka) []string {
	controllers := fmt.Sprintf("A controller-only node costs %g %s an hour, for weir and for Kafka. The published method "+
		"gives Kafka's controllers a broker's instance.", p.Controller, p.Currency)
	if p.Controller == p.OnDemand {
		controllers = "A controller-only node costs as much as a broker; set controller-per-hour in the price table."
	}
	return []string{
		controllers,
		fmt.Sprintf("Tiered Kafka: %d brokers and small controllers, %.3g h of records on volumes and all of them once "+
			"in the object store. Its requests are free.", b.Tiered.Brokers, k.LocalHours),
		fmt.Sprintf("Across %d zones, traffic costs %g %s per GiB. Follower fetching lets Kafka's consumers read in their "+
			"own zone; weir has no followers.", b.Zones, p.CrossZone, p.Currency),
		"Kafka's replicas survive the loss of a zone. weir's newest records need a WAL in a regional bucket for that.",
		"Requests carry no fee for encryption. SSE-KMS without a Bucket Key adds one to each, which can double weir's bill.",
	}
}

// Systems returns weir and then the Kafka clusters.
func (b Baselines) Systems() []Baseline {
	return []Baseline{b.Weir, b.Published, b.SmallControllers, b.Tiered}
}

// Table returns the totals as cells of text, with a heading row. Amounts have the given number of decimals.
func (b Baselines) Table(decimals int) [][]string {
	rows := [][]string{{
		"TOTAL, " + b.Currency, "1 ZONE", "RATIO", fmt.Sprint(b.Zones, " ZONES"), "RATIO", "FOLLOWER FETCHING", "RATIO",
	}}
	keyless := b.Tiered.RackAware != Total{}
	if keyless {
		rows[0] = append(rows[0], "AND RACK-AWARE", "RATIO")
	}
	for _, s := range b.Systems() {
		row := []string{s.Name}
		totals := []Total{s.OneZone, s.AcrossZones, s.FollowerFetching}
		if keyless {
			totals = append(totals, s.RackAware)
		}
		for _, t := range totals {
			ratio := "-"
			if t.Ratio > 0 {
				ratio = fmt.Sprintf("%.2f", t.Ratio)
			}
			row = append(row, fmt.Sprintf("%.*f", decimals, t.Amount), ratio)
		}
		rows = append(rows, row)
	}
	return rows
}

// TrafficTable returns the traffic between zones as cells of text, with a heading row.
func (b Baselines) TrafficTable() [][]string {
	row := func(name string, c CrossZone) []string {
		return []string{
			name, fmt.Sprintf("%.1f", c.Producers), fmt.Sprintf("%.1f", c.Replication), fmt.Sprintf("%.1f", c.Consumers),
		}
	}
	rows := [][]string{
		{fmt.Sprintf("GiB BETWEEN %d ZONES", b.Zones), "PRODUCERS", "REPLICATION", "CONSUMERS"},
		row("weir", b.WeirTraffic), row("Kafka", b.KafkaTraffic), row("Kafka, follower fetching", b.FollowerFetchingTraffic),
	}
	if b.WeirTraffic.Nodes > 0 {
		for i, cell := range []string{"OTHER", fmt.Sprintf("%.1f", b.WeirTraffic.Nodes), "-", "-"} {
			rows[i] = append(rows[i], cell)
		}
	}
	return rows
}
