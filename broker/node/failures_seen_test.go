package node_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// pickyStore denies one operation, as a bucket policy can.
type pickyStore struct {
	objectstore.Store
	denied string
}

var errPolicy = fmt.Errorf("bucket policy: %w: %w", objectstore.ErrTerminal, objectstore.ErrDenied)

func (s *pickyStore) Delete(sc *host.Scope, key string) error {
	if s.denied == "delete" {
		return errPolicy
	}
	return s.Store.Delete(sc, key)
}

func (s *pickyStore) GetRange(sc *host.Scope, key string, off int64, dst []byte) error {
	if s.denied == "read WAL" && strings.HasPrefix(key, "wal/") {
		return errPolicy
	}
	return s.Store.GetRange(sc, key, off, dst)
}

func (s *pickyStore) List(sc *host.Scope, q objectstore.Query) (objectstore.Page, error) {
	if s.denied == "list" {
		return objectstore.Page{}, errPolicy
	}
	return s.Store.List(sc, q)
}

func TestHealthNamesTheTasksThatABucketPolicyBreaks(t *testing.T) {
	for operation, tasks := range map[string][]string{
		"delete": {"wal_object_delete", "collector", "orphan_sweep", "metadata_backup_prune"},
		"list":   {"scrub", "orphan_sweep"},
	} {
		t.Run(operation, func(t *testing.T) {
			c := newCrowd(t, 1, 1)
			p, store := c.list[0], &pickyStore{}
			p.m.Boot(func(h host.Host, sc *host.Scope) {
				store.Store = c.w.Store(h)
				cfg := p.cfg
				cfg.Store = store
				cfg.ObjectWAL = true
				cfg.ScrubRate = 10
				p.node, p.ended = node.Start(sc, h, cfg)
				_ = h.Sleep(sc, time.Hour)
			})
			c.until(time.Minute, "the node serves", c.serve)
			churn := func() {
				require.NoError(t, c.client(p, func(k *client) error { return k.createTopic(testTopic, 1) }))
				c.produce(p, 0, "value")
				c.pass(40 * time.Second)
				require.NoError(t, c.client(p, func(k *client) error { return k.deleteAndPurge(testTopic) }))
				c.pass(time.Second)
			}
			store.denied = operation
			for range 4 {
				churn()
			}
			report := c.health(p)
			require.True(t, report.Ready && report.Has(health.TaskFailing), "%+v", report)
			for _, task := range tasks {
				require.Contains(t, fmt.Sprint(report.Problems), "task "+task+" keeps failing")
			}
			store.denied = ""
			churn()
			require.Empty(t, c.health(p).Problems)
		})
	}
}

func TestHealthNamesARecoveryThatCannotResume(t *testing.T) {
	r := newLossRig(newTableRig(t, 1, 1, true, broker.Merge{}))
	r.upload(6)
	putBack := r.remove(r.keysWith("0" + lossValue(5))...)
	r.append(0, batch.None, tableRecord{value: "pending"})
	p, store := r.list[0], &pickyStore{}
	r.kill(p)
	p.m.Boot(func(h host.Host, sc *host.Scope) {
		store.Store = r.w.Store(h)
		cfg := p.cfg
		cfg.Store = store
		p.node, p.ended = node.Start(sc, h, cfg)
		_ = h.Sleep(sc, time.Hour)
	})
	r.until(time.Minute, "the node serves", r.serve)
	r.await(health.DataLoss)
	store.denied = "read WAL"
	putBack()
	r.pass(5 * time.Minute) // two attempts, each of which retries its denied requests
	require.Contains(t, r.health(p).FailingTasks, "wal_recovery")
	store.denied = ""
	r.await("")
}

func TestTheLogTellsTheStoryOfAnElectionAndAFailover(t *testing.T) {
	var log strings.Builder
	previous := logTo
	logTo = &log
	c := newCrowd(t, 1, 3)
	logTo = previous
	c.form()
	require.NoError(t, c.client(c.list[0], func(k *client) error { return k.createTopic(testTopic, 120) }))
	c.pass(2 * time.Second)
	leader := c.list[slices.IndexFunc(c.list, func(p *peer) bool {
		leads, _ := p.node.Controller().Leads()
		return leads
	})]
	require.NotContains(t, log.String(), "offline")
	log.Reset()
	c.kill(leader)
	c.pass(20 * time.Second)
	require.Less(t, strings.Count(log.String(), "\n"), 30, "fewer lines than partitions:\n%s", &log)
	c.boot(leader)
	c.until(time.Minute, "the node is back", c.serve)
	c.pass(time.Second)
	t.Log(&log)

	rest := log.String()
	for _, line := range []string{
		`"controller leader lost" leader=DEAD term=\d+ reason=`,
		`"controller leader elected" leader=[^DEAD] term=\d+ after=\d`,
		`"fencing a broker" broker=DEAD epoch=\d+ reason="its lease expired without a heartbeat"`,
		`"broker fenced" broker=DEAD`,
		`"partitions are offline" partitions=40 `,
		`"WAL recovery assigned" wal=\S+ broker=DEAD recoverer=[^DEAD]`,
		`"partitions are back online" partitions=40 after=\d\d?ms`, // of virtual time
		`"broker registered" broker=DEAD`,
	} {
		found := regexp.MustCompile(strings.ReplaceAll(line, "DEAD", fmt.Sprint(leader.id))).FindStringIndex(rest)
		require.NotNil(t, found, "missing or out of order: %s", line)
		rest = rest[found[1]:]
	}
	require.Regexp(t, fmt.Sprintf(`"WAL recovery completed" wal=\S+ broker=%d took=\d`, leader.id), log.String())
}
