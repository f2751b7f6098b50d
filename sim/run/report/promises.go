package report

import (
	"fmt"
	"strings"

	"github.com/weirmq/weir/sim/spec"
)

// promise is a row of the table with which the report and docs/guarantees.md begin.
type promise struct {
	Name spec.Promise
	Text string

	file     string // of package spec
	from, to int    // the lines of the rules that judge it; a test keeps them true
}

// Lines names the promise's place in the specification.
func (p promise) Lines() string { return fmt.Sprintf("%s:%d-%d", p.file, p.from, p.to) }

// Path is that place as a link from the repository's root.
func (p promise) Path() string { return fmt.Sprintf("sim/spec/%s#L%d-L%d", p.file, p.from, p.to) }

// Rule returns those lines.
func (p promise) Rule() (string, error) {
	text, err := spec.Source.ReadFile(p.file)
	if err != nil {
		return "", fmt.Errorf("read the specification: %w", err)
	}
	return strings.Join(strings.Split(string(text), "\n")[p.from-1:p.to], "\n"), nil
}

// beyondPromises names the guarantees for which package spec has no rule, and the checkers that judge them instead.
var beyondPromises = []struct {
	what     string
	checkers []string
}{
	{"compaction", []string{"history:LatestValueLost", "history:RemovedEarly", "history:DeletedKeyBack"}},
	{"the order of a producer's sequence numbers", []string{"history:OutOfSequence"}},
	{"the ownership of partitions in a group",
		[]string{"history:TwoOwners", "history:StaleGeneration", "history:TwoLeaders"}},
}

// beyondPromisesNote says that in Markdown.
func beyondPromisesNote() string {
	var parts []string
	for _, b := range beyondPromises {
		parts = append(parts, fmt.Sprintf("%s (`%s`)", b.what, strings.Join(b.checkers, "`, `")))
	}
	return "The specification has no rule for the following, which checkers of their own judge instead: " +
		enumerate(parts) + "."
}

var promises = []promise{
	{spec.AckedDurable, "A record stays at the offset at which an acknowledgement or a fetch has shown it.",
		"log.go", 80, 89},
	{spec.AckOrder, "A record goes above every offset that any client knew of before it was sent.",
		"partition.go", 65, 76},
	{spec.DefiniteError, "A record whose producer got a definite error is never in the log.",
		"log.go", 99, 107},
	{spec.WholeBatch, "A batch with an unknown outcome is in the log in one piece, or not at all.",
		"log.go", 109, 120},
	{spec.StoredOnce, "An idempotent producer's batch is stored once, and any other at most once for each attempt.",
		"log.go", 122, 132},
	{spec.NothingMadeUp, "Every record in a partition was sent to it.",
		"log.go", 134, 145},
	{spec.ReadPrefix, "A fetch returns the log from its offset on, and skips and repeats nothing.",
		"log.go", 147, 168},
	{spec.FreshMarks, "No start, stable or end offset is lower than a client had learned before the request.",
		"partition.go", 42, 63},
	{spec.MarksInOrder, "The records and the start, stable and end offsets of one answer fit each other.",
		"partition.go", 13, 28},
	{spec.DeletedByOrder, "Only a client's request or a retention limit removes the start of a log.",
		"log.go", 170, 177},
	{spec.StaysDeleted, "A record that is known to be deleted is not served again.",
		"partition.go", 78, 88},
	{spec.FreshOffset, "A group's committed offset is its latest commit.",
		"offset.go", 43, 61},
	{spec.Isolation, "Nothing of a transaction is visible before its commit was requested.",
		"transaction.go", 31, 38},
	{spec.Atomicity, "If any part of a transaction has committed, all have.",
		"transaction.go", 40, 46},
	{spec.ZombiesFenced, "A producer that was replaced commits nothing.",
		"transaction.go", 66, 72},
	{spec.FreshEpoch, "A transaction coordinator shows or accepts no lower epoch than a producer had been granted.",
		"producer.go", 9, 17},
	{spec.FreshMetadata, "A broker's linearizable read of the metadata has all that any node had applied.",
		"metadata.go", 10, 19},
}
