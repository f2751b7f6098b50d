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
		{UsageTotalsAdded, "broker/usage", "rule 86", "a page of usage that is written again counts again"},
		{UsageKeptOnTab, "broker", "rule 86", "a connection's requests are collected again in the next period"},
		{UsageByWallClock, "broker", "rule 86", "a step of the wall clock is charged as connection time"},
		{StorageRecordedByAll, "broker", "rule 86", "every broker charges for the stored bytes"},
	}
}

// coveredMetering need a stop just after a tenant's request, or a clock that crosses an hour and returns. Few seeds
// have either.
func coveredMetering() []Guarded {
	return []Guarded{
		{Bug{UsageLostAtStop, "broker", "rule 86", "a clean stop does not store the latest usage"},
			"broker", "TestBrokersThatStopTogetherKeepTheirUsage"},
		{Bug{UsageSheetReused, "broker/usage", "rule 86", "a clock that returns to an hour overwrites that hour's usage"},
			"broker/usage", "TestLostAndRepeatedWritesNeverOvercharge"},
	}
}
