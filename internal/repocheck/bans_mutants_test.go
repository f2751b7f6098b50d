package repocheck

import (
	"regexp"
	"strings"
	"testing"
)

// mutantRunners are the files, by path prefix, that list mutants or start processes with one enabled.
var mutantRunners = regexp.MustCompile(`^(fault/mutant/|sim/run/|cmd/weir/internal/tools/sim)`)

func TestProductionSourceHasNoMutants(t *testing.T) {
	mutantSwitch := regexp.MustCompile(`"` + modulePath + `/fault/mutant\S*"|WEIR_MUTANT|//go:build.*\bmutants\b`)
	for name, text := range readSources(t, ".go") {
		if strings.HasSuffix(name, "_test.go") || mutantRunners.MatchString(name) {
			continue
		}
		if found := mutantSwitch.FindString(text); found != "" {
			t.Errorf("%s contains %s: write deliberate bugs as edits in fault/mutant/edits", name, found)
		}
	}
}
