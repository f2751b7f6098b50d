package health

// The causes that concern the zonal stores of object WALs. None is an outage, because the bucket stands in for them.
const (
	ZonalStoreFailing Cause = "zonal_store_failing" // it does not respond, is slow, or was emptied
	ZonalStoreRefused Cause = "zonal_store_refused" // the configuration is wrong
	ZonalStoreMissing Cause = "zonal_store_missing" // another broker's WAL uses a store that this node does not have
)
