package mutant

// The mutants of cluster settings.
const (
	LowestFlagWins     ID = "lowest-flag-wins"
	SettingsAreFinal   ID = "settings-are-final"
	DefaultsNeedReopen ID = "defaults-need-reopen"
)

func clusterSettings() []Bug {
	const pkg = "controller/clustersettings"
	return []Bug{
		{LowestFlagWins, pkg, "rule 58", "one node's lower retention becomes the cluster's"},
		{SettingsAreFinal, pkg, "rule 58", "a stored setting survives a change of every node's flag"},
		{DefaultsNeedReopen, "broker/internal/replica", "rule 69", "a changed default does not reach open partitions"},
	}
}
