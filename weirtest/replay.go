package weirtest

import (
	"fmt"
	"regexp"
	"runtime/debug"
	"strconv"
	"strings"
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
	levels := strings.Split(test, "/")
	for i, name := range levels {
		levels[i] = "^" + regexp.QuoteMeta(name) + "$"
	}
	pkg, tags := ".", ""
	if info, ok := debug.ReadBuildInfo(); ok {
		if path, ok := strings.CutSuffix(info.Path, ".test"); ok && path != "command-line-arguments" {
			pkg = path
		}
		for _, setting := range info.Settings {
			if setting.Key == "-tags" {
				tags = " -tags " + shellQuote(setting.Value)
			}
		}
	}
	return fmt.Sprintf("%s=%d go test%s -count=1 -v -run %s %s",
		seedVariable, seed, tags, shellQuote(strings.Join(levels, "/")), pkg)
}

func shellQuote(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }
