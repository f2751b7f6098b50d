package repocheck

// importArrows are the rows of the client side of weir import.
var importArrows = map[string]arrow{
	"cmd/weir/internal/migrate/clientprops": {level: 0},
	"cmd/weir/internal/migrate/copier/rules": {level: 66, may: []string{
		"broker/batch", "internal/config/clustersettings", "internal/importwire",
	}},
	"cmd/weir/internal/migrate/copier/kafkaio": {level: 67, may: []string{
		"broker/batch", "cmd/weir/internal/migrate/copier/rules", "internal/importwire", "internal/kafkaops",
		"internal/manage",
	}},
	"cmd/weir/internal/migrate/copier": {level: 68, may: []string{
		"broker/batch", "cmd/weir/internal/migrate/copier/kafkaio", "cmd/weir/internal/migrate/copier/rules",
		"internal/importwire", "internal/manage",
	}},
	"cmd/weir/internal/migrate": {level: 73, below: true},
}
