package cost

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"
)

// mskLeastBrokers is the size of the smallest MSK cluster.
const mskLeastBrokers = 2

// MSKBroker is a type of Standard broker of Amazon MSK. Its controllers and its replication are free of charge.
type MSKBroker struct {
	Name    string  `json:"name"`
	Network float64 `json:"network_bytes_per_second"` // each way
	PerHour float64 `json:"per_hour"`
	Volume  float64 `json:"volume_per_gib_month"`
	Tier    float64 `json:"tier_per_gib_month,omitempty"` // 0 if the type has no tiered storage
}

// Headline compares weir with the cheapest Kafka clusters that keep an acknowledged record as safe as weir does.
type Headline struct {
	Replicas int     `json:"replicas"` // of Kafka and MSK
	Zones    int     `json:"zones"`
	Weir     float64 `json:"weir"`
	Kafka    Rival   `json:"kafka"`
	MSK      *Rival  `json:"msk,omitempty"` // nil if the price table has no prices for it

	// Verdict and Conditions are whole sentences. Show both with any ratio.
	Verdict    string   `json:"verdict"`
	Conditions []string `json:"conditions"`
}

// Rival is a Kafka cluster of a Headline.
type Rival struct {
	Brokers int     `json:"brokers"`
	Machine string  `json:"machine,omitempty"`
	Tiered  bool    `json:"tiered"`
	Bill    Bill    `json:"bill"`
	Ratio   float64 `json:"to_weir"` // 0 if weir's total is 0
}

// Headline prices weir's usage, and the cheapest self-managed and MSK clusters of equal durability in the same zones.
func (p Prices) Headline(u Usage, k Kafka, m Method) Headline {
	setup := kafkaSetup{
		Kafka: k, smallControllers: true, combined: true, followerFetching: true, rackAware: u.Traffic.Keyless,
		oneReplica: !u.ObjectWAL || !u.hasQuorum(),
	}
	h := Headline{Replicas: int(setup.replicas()), Zones: max(u.Traffic.Zones, 1), Weir: p.Bill(u, m).Total}
	h.Kafka = cheapestRival(setup.rivals(p, u, m, true), h.Weir)

	setup.mskZones = min(h.Zones, KafkaReplicas)
	var managed []Rival
	for _, broker := range p.MSK {
		managed = append(managed, setup.rivals(p.onMSK(broker), u, m, broker.Tier > 0)...)
	}
	if len(managed) > 0 {
		h.MSK = new(cheapestRival(managed, h.Weir))
	}
	h.Verdict = h.verdict()
	h.Conditions = []string{h.describeDurability(u), describeLoad(u), h.describeRivals(u)}
	if u.ObjectWAL {
		h.Conditions = append(h.Conditions,
			"Latency is not equal: weir waits for a PUT and for its request budget, and Kafka only for its brokers.")
	}
	return h
}

// hasQuorum reports whether the cluster had as many nodes, on average, as three replicas need.
func (u Usage) hasQuorum() bool {
	return math.Round(share(u.OnDemandHours+u.SpotHours, u.Hours)) >= KafkaReplicas
}

// onMSK returns the table with the prices of one type of MSK broker as its only machine.
func (p Prices) onMSK(b MSKBroker) Prices {
	p.Machines = nil
	p.Volume = b.Volume
	p.Storage = b.Tier
	return p.On(Machine{Name: b.Name, Network: b.Network, OnDemand: b.PerHour})
}

// rivals prices the cluster without tiered storage, and with it if it may.
func (k kafkaSetup) rivals(p Prices, u Usage, m Method, mayTier bool) []Rival {
	price := func(tiered bool) Rival {
		k.tiered = tiered
		on := k.onCheapest(p, u.Traffic)
		return Rival{Brokers: k.brokers(on, u.Traffic), Machine: on.Machine, Tiered: tiered, Bill: k.bill(p, u, m)}
	}
	if !mayTier {
		return []Rival{price(false)}
	}
	return []Rival{price(false), price(true)}
}

func cheapestRival(rivals []Rival, weir float64) Rival {
	r := slices.MinFunc(rivals, func(a, b Rival) int { return cmp.Compare(a.Bill.Total, b.Bill.Total) })
	r.Ratio = share(r.Bill.Total, weir)
	return r
}

func (h Headline) verdict() string {
	if h.Weir == 0 {
		return "weir costs nothing at these prices, so there is no ratio."
	}
	text := fmt.Sprintf("At equal durability, Kafka costs %.2f times as much as weir", h.Kafka.Ratio)
	if h.MSK != nil {
		text += fmt.Sprintf(", and MSK %.2f times", h.MSK.Ratio)
	}
	mskWins := h.MSK != nil && h.MSK.isCheaper()
	switch {
	case h.Kafka.isCheaper() && mskWins:
		return text + ". Kafka and MSK are cheaper than weir."
	case h.Kafka.isCheaper():
		return text + ". Kafka is cheaper than weir."
	case mskWins:
		return text + ". MSK is cheaper than weir."
	}
	return text + "."
}

// isCheaper is false for a ratio that is printed as 1.00.
func (r Rival) isCheaper() bool { return r.Ratio < 0.995 }

func (h Headline) describeDurability(u Usage) string {
	switch {
	case !u.ObjectWAL:
		return "Kafka has one replica, because a volume WAL also acknowledges a record from one disk."
	case h.Replicas == 1:
		return "Kafka has one replica, because weir runs on fewer than three nodes."
	case h.Zones < KafkaReplicas:
		return "Kafka has three replicas in weir's zones. If its bucket spans zones, weir's records also survive one."
	}
	return "Kafka has three replicas in three zones. weir equals that if the bucket of its WAL spans zones."
}

func describeLoad(u Usage) string {
	t := u.Traffic
	perSecond := GiB / 1e6 / time.Hour.Seconds()
	return fmt.Sprintf("In %d zone(s), clients write %s MB/s (%s at the peak) and read %s MB/s, and %s GiB are retained.",
		max(t.Zones, 1), threeDigits(share(t.InGiB, u.Hours)*perSecond), threeDigits(t.PeakIn/1e6),
		threeDigits(share(t.OutGiB, u.Hours)*perSecond), threeDigits(u.Stored.FinalGiB-u.Overhead.FinalGiB))
}

// threeDigits formats a number with three significant digits, or as a whole number if it is larger.
func threeDigits(x float64) string {
	if x >= 100 || x < 0.001 {
		return strconv.FormatFloat(max(x, 0), 'f', 0, 64)
	}
	return strconv.FormatFloat(x, 'g', 3, 64)
}

func (h Headline) describeRivals(u Usage) string {
	text := "Kafka runs on " + h.Kafka.describe() + "."
	if h.MSK == nil {
		text += " The price table has no msk-brokers; `weir cost prices usd` shows some."
	} else {
		text += " MSK runs on " + h.MSK.describe() + "."
	}
	if h.Zones > 1 && h.Replicas > 1 {
		text += " Their consumers fetch from followers."
	}
	if u.Traffic.Keyless {
		text += " Their producers are rack-aware."
	}
	return text
}

func (r Rival) describe() string {
	text := fmt.Sprint(r.Brokers, " ", cmp.Or(r.Machine, "broker(s)"))
	if r.Tiered {
		text += " with tiered storage"
	}
	return text
}
