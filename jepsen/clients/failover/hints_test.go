//go:build integration && kafka

package main

import (
	"flag"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/weirmq/weir/internal/harness/launch"
)

var (
	moreFlags = flag.String("weir", "", "more flags for weir server, separated by spaces")
	program   string
)

// A producer with acks=0 waits for no response, so by default it can write to a silent broker for five minutes.
var frequentRefresh = []setting{
	{java4, "producer", "metadata.max.age.ms", "30000"},
	{java3, "producer", "metadata.max.age.ms", "30000"},
	{librdkafka, "producer", "topic.metadata.refresh.interval.ms", "30000"},
	{franzGo, "producer", "MetadataMaxAge", "30s"},
}

// abortAfter is a little less than the shortest time after which one of the libraries gives up on a transaction.
const abortAfter = 25 * time.Second

func TestMain(m *testing.M) {
	if isRunProcess() {
		main()
		return
	}
	os.Exit(launch.WithWeir("../../..", &program, m.Run))
}

// Whatever the survivors do to wake their clients after a silent loss, their own partitions must not suffer from it.
func TestHintsDoNoHarm(t *testing.T) {
	for _, c := range []struct{ name, variants, serverFlags string }{
		{"unprotected producers", "acks0,no-idempotence", "--bootstrap-brokers=1,2,3"},
		{"transactions", "txn,txn-lost", "--bootstrap-brokers=1,2,3"},
		{"groups", "default,consumer-protocol", "--bootstrap-brokers=1,2,3"},
		{"lost bootstrap address", "lost-bootstrap", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			m, err := parse([]string{
				"-systems=weir", "-events=silent", "-loads=light", "-routing=off", "-lose=spot", "-wait=4m",
				"-clients=java4,java3,librdkafka,franz-go", "-variants=" + c.variants,
				"-interval=20ms", // less than a PUT takes, so a hint always meets requests in flight
				// Starting JVMs can starve the nodes for longer than the default lease.
				"-weir=--lease=6s " + c.serverFlags + " " + *moreFlags,
				"-binary=" + program, "-bin=../../../bin", "-out=../../../bin/failover-verify/" + strings.ReplaceAll(c.name, " ", "-"),
			})
			if err != nil {
				t.Fatal(err)
			}
			if strings.Contains(c.variants, string(noAcks)) {
				m.common.Settings = frequentRefresh
			}
			r, err := m.run(t.Context(), m.plans()[0])
			if err != nil {
				t.Fatal(err)
			}
			t.Logf("the logs are in %s\n%s", r.Plan.Dir, r.table())
			if r.Disturbed {
				t.Fatal("a surviving broker lost its partitions too")
			}
			for _, row := range r.Rows {
				requireUnharmed(t, row)
			}
		})
	}
}

func requireUnharmed(t *testing.T, r row) {
	t.Helper()
	name, mode := r.Client.name(), r.Client.mode()
	if !r.Resumed {
		t.Errorf("%s has not resumed", name)
	}
	lost, others := r.Partitions[onLost], r.Partitions[onSurvivor]
	if mode.Transactional && lost.Acks.Longest > abortAfter {
		others.Writes.Failed = 0 // the transaction has timed out at the lost broker, as it would without any hint
	}
	if others.Writes != (writeFaults{}) || others.Reads != [places]readFaults{} {
		t.Errorf("%s, on the survivors' partitions: writes %+v, reads %+v", name, others.Writes, others.Reads)
	}
	if lost.Writes.Lost > 0 && !mode.NoAcks {
		t.Errorf("%s: the lost broker's partitions lack %d acknowledged records", name, lost.Writes.Lost)
	}
	for where, reads := range lost.Reads {
		if reads.Skipped > 0 || reads.Phantom > 0 {
			t.Errorf("%s, group with the %s coordinator, on the lost broker's partitions: %+v", name, place(where), reads)
		}
	}
}
