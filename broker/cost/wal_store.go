package cost

import "github.com/weirmq/weir/objectstore"

// WALStorePrices are the prices of a separate WAL store. Its few seconds of stored data are not billed.
type WALStorePrices struct {
	Given     bool    `json:"given"` // otherwise the store costs what the data store does
	Put       float64 `json:"put_per_1000"`
	Get       float64 `json:"get_per_1000"`
	Upload    float64 `json:"upload_per_gib"`
	Retrieval float64 `json:"retrieval_per_gib"`
}

// WALStoreUsage is what a cluster sent to its separate WAL stores, or to its zonal stores.
type WALStoreUsage struct {
	Requests     Requests `json:"requests"` // a part of all object store requests
	UploadGiB    float64  `json:"upload_gib"`
	RetrievalGiB float64  `json:"retrieval_gib"`
}

// CountWALStore is CountRequests for a WAL store, which may also charge for bytes.
func CountWALStore(totals []objectstore.Total) WALStoreUsage {
	u := WALStoreUsage{Requests: CountRequests(totals)}
	for _, t := range totals {
		if t.Op == objectstore.OpGet {
			u.RetrievalGiB += float64(t.Bytes) / GiB
		} else {
			u.UploadGiB += float64(t.Bytes) / GiB
		}
	}
	return u
}

// Add returns the sum of two usages.
func (u WALStoreUsage) Add(o WALStoreUsage) WALStoreUsage {
	return WALStoreUsage{u.Requests.Add(o.Requests), u.UploadGiB + o.UploadGiB, u.RetrievalGiB + o.RetrievalGiB}
}

// Scale returns the usage multiplied by factor.
func (u WALStoreUsage) Scale(factor float64) WALStoreUsage {
	return WALStoreUsage{u.Requests.Scale(factor), u.UploadGiB * factor, u.RetrievalGiB * factor}
}

func (p Prices) perRequest(r Requests) float64 {
	return (r.Put*p.Put + r.Get*p.Get + r.Delete*p.Delete) / 1000
}

// WALStoreCost returns the part of a bill's requests that a separate WAL store charges.
func (p Prices) WALStoreCost(u WALStoreUsage) float64 {
	if p.WALStore.Given {
		p.Put, p.Get = p.WALStore.Put, p.WALStore.Get
	}
	return p.perRequest(u.Requests) + u.UploadGiB*p.WALStore.Upload + u.RetrievalGiB*p.WALStore.Retrieval
}

func (p Prices) requestCost(u Usage) float64 {
	elsewhere := u.WALStore.Requests.Add(u.Zonal.Requests)
	return p.perRequest(u.Requests.Add(elsewhere.Scale(-1))) + p.WALStoreCost(u.WALStore) + p.ZonalCost(u.Zonal)
}
