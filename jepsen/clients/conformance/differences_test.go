//go:build integration && kafka

package conformance

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// difference is a known difference. Its patterns match lines of the form
//
//	API vVERSION (CASE) PATH: kafka VALUE, weir VALUE
type difference struct {
	area     string
	patterns []string
}

// deliberate has the differences that docs/reference/compatibility.md explains, each in the table row named by its
// area.
var deliberate = []difference{
	{"APIs and features", []string{
		`^ApiVersions .* .(ApiKeys|SupportedFeatures|FinalizedFeatures)\[[^]]*\]: kafka present, weir absent`,
		`^ApiVersions .*Features\[weir.version\]: kafka absent`,
		`^ApiVersions .* .FinalizedFeaturesEpoch: kafka \d+, weir \d+`,
	}},
	{"Replication", []string{`^CreateTopics .*\(replication factor 3\) .*ErrorCode: kafka 38, weir 0`}},
	{"Topic defaults", []string{`Configs\[(retention.ms|min.insync.replicas)\].Source: kafka [34], weir 5`}},
	{"Broker settings", []string{
		`^DescribeConfigs .*ReadOnly: kafka true, weir false`,
		`^IncrementalAlterConfigs .*\(unknown broker setting\) .*ErrorCode: kafka 0, weir 42`,
		`^IncrementalAlterConfigs .*\(static in Kafka\) .*ErrorCode: kafka 42, weir 0`,
		`^DescribeConfigs .*\(cluster defaults\) .*Configs\[[^]]*\]: kafka present, weir absent`,
		`^IncrementalAlterConfigs .*\(broker setting\) .*ErrorCode: kafka 0, weir 42`,
	}},
	{"Group settings", []string{
		`^IncrementalAlterConfigs .*\(short session\) .*ErrorCode: kafka 40, weir 0`,
		`^IncrementalAlterConfigs .*\(dead letters\) .*ErrorCode: kafka 0, weir 40`,
	}},
	{"Metadata", []string{
		`^Metadata .*\(automatic creation\) .*ErrorCode: kafka 3, weir 0`,
		`^Metadata v1[01] \((by id|unknown id)\)`,
	}},
	{"Batch validation", []string{`^Produce .*\(malformed: invalid gzip\) .*ErrorCode: kafka -1,`}},
	{"Batch order", []string{`^Produce .*\(overtaking a rejected batch\) .*ErrorCode: kafka 0, weir 45`}},
	{"Duplicate batches", []string{`^Produce .*LogAppendTime: kafka 1, weir -1`}},
	{"Offset out of range", []string{`^Fetch .*(HighWatermark|LastStableOffset|LogStartOffset): kafka -1, weir \d`}},
	{"Transactions", []string{`^InitProducerID .*\(takeover\) .ErrorCode: kafka 51, weir 0`}},
	{"Share groups", []string{
		`^ApiVersions .*Features\[share.version\].*: kafka 2, weir 1`,
		`^ShareGroupDescribe .*(Group|Assignment|Member)Epoch: kafka [1-9]\d*, weir [1-9]`,
		`^Share(Fetch|Acknowledge) .*CurrentLeader.Leader(ID|Epoch): kafka 0, weir -?1$`,
		`^ShareFetch .*\(empty group\) .ErrorCode: kafka 0, weir 42`,
		`^DescribeShareGroupOffsets .*\(afterwards\) .*StartOffset: kafka 3, weir 5`,
		`^DescribeShareGroupOffsets .*\(all\) .*Partitions\[1\]: kafka present, weir absent`,
	}},
	{"Streams groups", []string{
		`^StreamsGroupHeartbeat .*(StatusDetail|EndpointInformationEpoch): `,
		`^StreamsGroupDescribe .*StateChangelogTopics.*NumPartitions: kafka 0, weir [1-9]`,
	}},
	{"Log directories", []string{`^DescribeLogDirs .*(Total|Usable)Bytes: kafka \d+, weir -1`}},
	{"Controller quorum", []string{
		`^DescribeQuorum .*\(valid\) .*(LogEndOffset|HighWatermark): kafka \d+, weir \d`,
		`^DescribeQuorum .*Listeners\[CONTROLLER\]: kafka present, weir absent`,
	}},
}

// pending has the differences that are bugs in weir. Remove a pattern with its fix.
var pending = []difference{
	{"Rejected batches", []string{
		`^Produce .*\(malformed: .*LogStartOffset: kafka 0, weir -1`,
		`^Produce .*\((fenced|late write)\) .*LogStartOffset: kafka -1, weir 0`,
	}},
	{"Share errors", []string{
		`^ShareAcknowledge .*\(past the acquired records\) .*ErrorCode: kafka 42, weir 121`,
	}},
}

// configured has the differences that a test causes by configuring the two brokers differently. TestDifferential
// does not see them.
var configured = []difference{
	{"TestHistories", []string{`^CreateTopics .*\(setup\) .*Configs\[segment.index.bytes\]`}},
}

// tolerated returns weir's differences that do not fail the test.
func tolerated() []difference {
	if *strict {
		return deliberate
	}
	return slices.Concat(deliberate, pending)
}

var compiled = map[string]*regexp.Regexp{}

// explain returns the pattern of the known difference that line shows.
func explain(line string, more ...difference) (pattern string, known bool) {
	for _, d := range slices.Concat(tolerated(), configured, more) {
		for _, pattern := range d.patterns {
			if compiled[pattern] == nil {
				compiled[pattern] = regexp.MustCompile(pattern)
			}
			if compiled[pattern].MatchString(line) {
				return pattern, true
			}
		}
	}
	return "", false
}

// reportUnmatched keeps the tables from listing differences that no longer exist.
func reportUnmatched(t *testing.T, table []difference, matched map[string]bool) {
	for _, d := range table {
		for _, pattern := range d.patterns {
			if !matched[pattern] {
				t.Errorf("%s: no response differs as in `%s`; remove the pattern", d.area, pattern)
			}
		}
	}
}

func TestDeliberateDifferencesAreDocumented(t *testing.T) {
	doc, err := os.ReadFile("../../../docs/reference/compatibility.md")
	check(t, err)
	for _, d := range deliberate {
		if !strings.Contains(string(doc), "\n| "+d.area+" |") {
			t.Errorf("docs/reference/compatibility.md has no row for %q", d.area)
		}
	}
}
