package mutant

// The mutants of metering.
const (
	UsageTotalsAdded     ID = "usage-totals-added"
	UsageKeptOnTab       ID = "usage-kept-on-tab"
	UsageLostAtStop      ID = "usage-lost-at-stop"
	UsageSheetReused     ID = "usage-sheet-reused"
	UsageByWallClock     ID = "usage-by-wall-clock"
	StorageRecordedByAll ID = "storage-recorded-by-all"
)

func metering() []Bug {
	return []Bug{
		{UsageTotalsAdded, "internal/usage", "rule 84", "a page of usage that is written again counts again"},
		{UsageKeptOnTab, "broker", "rule 84", "a connection's requests are collected again in the next period"},
		{UsageLostAtStop, "broker", "rule 84", "a clean stop does not store the latest usage"},
		{UsageSheetReused, "internal/usage", "rule 84", "a clock that returns to an hour overwrites that hour's usage"},
		{UsageByWallClock, "broker", "rule 84", "a step of the wall clock is charged as connection time"},
		{StorageRecordedByAll, "broker", "rule 84", "every broker charges for the stored bytes"},
	}
}
