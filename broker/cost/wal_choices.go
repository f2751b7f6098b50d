package cost

import (
	"cmp"
	"math"
)

// The places where a cluster can keep its WALs.
const (
	WALOnVolumes    = "volume"
	WALInBucket     = "object"
	WALInZonalStore = "object with zonal stores"
)

// usualZonalStores is the number of zonal stores that a deployment without any is compared with.
const usualZonalStores = 3

// WALChoiceCost is one day's cost of a workload with the WALs in one place.
type WALChoiceCost struct {
	Choice              string  `json:"choice"`
	Current             bool    `json:"current"`                // the deployment's own choice
	BucketPutsPerSecond float64 `json:"bucket_puts_per_second"` // of WAL objects
	ZonalPutsPerSecond  float64 `json:"zonal_puts_per_second"`  // counting each copy
	WAL                 float64 `json:"wal"`                    // what the stores charge for the WALs
	Total               float64 `json:"total"`                  // of the whole bill, by the FinalBytes method
}

// EstimateWALChoices prices d with each kind of WAL. It leaves out zonal stores if d has none and p has no prices for
// them.
func EstimateWALChoices(w Workload, d Deployment, p Prices) []WALChoiceCost {
	choice := func(name string, objectWAL bool, zonalStores int) WALChoiceCost {
		other := d
		other.ObjectWAL = objectWAL
		other.ZonalStores = zonalStores
		c := estimateWALs(w, other, p)
		c.Choice = name
		c.Current = other == d
		c.Total = p.Bill(Estimate(w, other, p.Capacity()).Usage, FinalBytes).Total
		return c
	}
	choices := []WALChoiceCost{choice(WALOnVolumes, false, 0), choice(WALInBucket, true, 0)}
	if d.ZonalStores > 0 || p.EffectiveZonal().Given {
		choices = append(choices, choice(WALInZonalStore, true, cmp.Or(d.ZonalStores, usualZonalStores)))
	}
	return choices
}

// estimateWALs returns the PUT rates and the cost of the WALs of d.
func estimateWALs(w Workload, d Deployment, p Prices) WALChoiceCost {
	if !d.ObjectWAL {
		return WALChoiceCost{}
	}
	d.UploadBytes, d.UploadAge = math.MaxInt64, math.MaxInt64 // leaves only the WALs' PUTs
	u := Estimate(w, d, p.Capacity()).Usage
	puts := u.Requests.Put - u.Relay.Put - u.Zonal.Requests.Put
	return WALChoiceCost{
		BucketPutsPerSecond: puts / Day.Seconds(), ZonalPutsPerSecond: u.Zonal.Requests.Put / Day.Seconds(),
		WAL: p.perRequest(Requests{Put: puts, Delete: puts}) + p.ZonalCost(u.Zonal),
	}
}
