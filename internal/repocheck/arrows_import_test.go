package repocheck

// importArrows are the rows of the client side of weir import.
var importArrows = map[string]arrow{
	"internal/config/clientprops": {level: 0},
	"internal/importer/rules":     {level: 66, may: []string{"broker/batch", "internal/importwire"}},
	"internal/importer/kafkaio": {level: 67, may: []string{
		"broker/batch", "internal/importer/rules", "internal/importwire", "internal/kafkaops", "internal/manage",
	}},
	"internal/importer": {level: 68, may: []string{
		"broker/batch", "internal/importer/kafkaio", "internal/importer/rules", "internal/importwire", "internal/manage",
	}},
	"cmd/weir/internal/migrate": {level: 73, below: true},
}
