package weirtest

import (
	"fmt"
	"runtime/debug"
	"strconv"
	"strings"

	"github.com/weirmq/weir/weirtest/internal/trial"
)

// seedVariable selects the seeds. A flag would fail go test ./... in every package that does not import this one.
const seedVariable = "WEIRTEST_SEED"

// parseSeeds returns the seeds that the value of seedVariable selects, or 1 to count if it is empty.
func parseSeeds(value string, count int) (first, last uint64, err error) {
	if value == "" {
		return 1, uint64(count), nil
	}
	from, to, isRange := strings.Cut(value, "-")
	if !isRange {
		to = from
	}
	first, err = strconv.ParseUint(from, 10, 64)
	if err == nil {
		last, err = strconv.ParseUint(to, 10, 64)
	}
	if err != nil || last < first {
		return 0, 0, fmt.Errorf("%s=%q: use one seed, such as 7, or a range, such as 1-1000", seedVariable, value)
	}
	return first, last, nil
}

// replayCommand returns the shell command that runs one seed of a test, from any directory of the test's module.
func replayCommand(test string, seed uint64) string {
	return fmt.Sprintf("%s=%d go test%s", seedVariable, seed, testArguments(test))
}

// testArguments returns the arguments of go test that run a test of this binary again.
func testArguments(test string) string {
	pkg, tags := ".", ""
	if info, ok := debug.ReadBuildInfo(); ok {
		// The test binary of a command has the command's own path, without the suffix.
		if path := strings.TrimSuffix(info.Path, ".test"); path != "" && path != "command-line-arguments" {
			pkg = path
		}
		for _, setting := range info.Settings {
			if setting.Key == "-tags" {
				tags += " -tags " + shellQuote(setting.Value)
			}
			if setting.Key == "-race" && setting.Value == "true" {
				tags += " -race"
			}
		}
	}
	return fmt.Sprintf("%s -count=1 -v -run %s %s", tags, shellQuote(trial.RunPattern(test)), pkg)
}

func shellQuote(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }
