package mutant

// The mutants of the autoscaler, and of upgrades beside it.
const (
	TerminatesUndrained ID = "terminates-undrained"
	NodeIDKept          ID = "node-id-kept"
	SpotBrokerAlone     ID = "spot-broker-alone"
	VolumeAloneInZone   ID = "volume-alone-in-zone"
	UpgradeUnconfirmed  ID = "upgrade-unconfirmed"
	UpgradeSkipsAbsent  ID = "upgrade-skips-absent"
)

// The mutants of the balancer's gathering of leaders.
const (
	CoordinatorsNotGathered ID = "coordinators-not-gathered"
	LeadersStayGathered     ID = "leaders-stay-gathered"
	LeadersFlap             ID = "leaders-flap"
)

func autoscaler() []Bug {
	return []Bug{
		{TerminatesUndrained, "controller/elastic/scale", "rule 40",
			"a surplus instance is terminated before its broker has drained"},
		{NodeIDKept, "controller/elastic/scale", "rule 40", "the node id of an instance that is gone is never released"},
		{SpotBrokerAlone, "controller/elastic/scale", "scaling.md", "a zone is left with one broker on a spot instance"},
		{VolumeAloneInZone, "controller/elastic/scale", "scaling.md", "a zone is left with one broker that has a WAL volume"},
		{CoordinatorsNotGathered, "controller/elastic/balance", "scaling.md", "gathering leaves the coordinators behind"},
		{LeadersStayGathered, "controller/elastic/balance", "scaling.md", "a busy cluster keeps its leaders on one broker"},
		{LeadersFlap, "controller/elastic/balance", "scaling.md", "leaders are spread as soon as the threshold is passed"},
	}
}

func coveredUpgrades() []Guarded {
	const test = "TestAnUpgradeNeedsEveryControllerAndAVerifiedStore"
	return []Guarded{
		{Bug{UpgradeUnconfirmed, "controller", "rule 46", "the feature level is raised above what a node supports"},
			"controller", test},
		{Bug{UpgradeSkipsAbsent, "controller", "rule 46", "an unreachable controller does not block an upgrade"},
			"controller", test},
	}
}
