package storecheck

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

const (
	smallObject   = 4 << 10
	fullWALObject = 4 << 20
	// timePerSize ends the samples of one size early on a slow link.
	timePerSize = 4 * time.Second
	// slowPut is the time of a small PUT from which the report warns. It is several times that of a bucket in the region.
	slowPut = 200 * time.Millisecond
)

var timedSizes = []struct{ bytes, samples int }{{smallObject, 40}, {256 << 10, 20}, {fullWALObject, 5}, {8 << 20, 3}}

// timings are the durations of requests of one kind.
type timings []time.Duration

func (t timings) median() time.Duration { return slices.Sorted(slices.Values(t))[len(t)/2] }

func (t timings) String() string {
	return fmt.Sprintf("%s / %s", milliseconds(t.median()), milliseconds(slices.Max(t)))
}

func milliseconds(d time.Duration) string { return cli.FormatAmount(d.Seconds()*1000) + " ms" }

// timeRequests sends one request at a time, and derives the latency of acknowledgements.
func (c *checker) timeRequests(sc *host.Scope) bool {
	rows := [][]string{{"Size", "Samples", "PUT median / max", "GET median / max"}}
	putTimes := map[int]time.Duration{}
	for _, size := range timedSizes {
		puts, gets, err := c.timeSize(sc, size.bytes, size.samples)
		if err != nil {
			return c.fail(sc, finding{grade: failed, subject: "Requests", cause: err, remedy: contractRemedy})
		}
		putTimes[size.bytes] = puts.median()
		name := cli.FormatGiB(float64(size.bytes) / (1 << 30))
		rows = append(rows, []string{name, fmt.Sprint(len(puts)), puts.String(), gets.String()})
	}
	c.report.pass("Requests", "%s", strings.TrimSpace(cli.FormatCostTable(rows, 3)))
	if !c.cannotFence {
		c.report.add(expectLatency(putTimes[smallObject], putTimes[fullWALObject], c.budgetWait))
	}
	return true
}

func (c *checker) timeSize(sc *host.Scope, size, samples int) (puts, gets timings, _ error) {
	store := objectstore.WithRetry(c.h, under(c.store, "timed"), patientRetries)
	written, read := make([]byte, size), make([]byte, size)
	for start := c.h.Now(); len(puts) < samples && c.h.Now().Sub(start) < timePerSize; {
		key := fmt.Sprintf("%d-%d", size, len(puts))
		c.h.Secret(written) // a store can neither compress nor deduplicate it
		body := objectstore.BytesBody(written)
		before := c.h.Now()
		if err := store.PutIfAbsent(sc, key, body); err != nil {
			return nil, nil, err
		}
		between := c.h.Now()
		if err := store.GetRange(sc, key, 0, read); err != nil {
			return nil, nil, err
		}
		puts = append(puts, between.Sub(before))
		gets = append(gets, c.h.Now().Sub(between))
		if !bytes.Equal(read, written) {
			return nil, nil, fmt.Errorf("a GET of %d bytes returned other bytes than were put", size)
		}
	}
	return puts, gets, nil
}

// expectLatency describes the acknowledgements of an object WAL. On a busy broker, a record waits for half of the
// budget's interval on average, and then for a PUT whose size depends on the load.
func expectLatency(smallPutTime, fullPutTime, budgetWait time.Duration) finding {
	f := finding{subject: "Latency", text: fmt.Sprintf(
		"With --wal object, expect a median acknowledgement of %s on a quiet broker,\nand of %s to %s on a busy one.",
		milliseconds(smallPutTime), milliseconds(budgetWait/2+smallPutTime),
		milliseconds(budgetWait/2+max(smallPutTime, fullPutTime)))}
	if smallPutTime >= slowPut {
		f.grade = warning
		f.remedy = "Run the brokers, and this check, in the store's region. If they are there, use --wal volume or a " +
			"faster store for --wal-objstore-config."
	}
	return f
}
