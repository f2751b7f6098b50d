package node_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/sim"
)

func (c *client) purgeTopic(name string) error {
	_, err := askManager[[]manage.DeletedTopic](c, manage.Request{Op: manage.PurgeTopic, Name: name})
	return err
}

func (c *client) deleteAndPurge(name string) error {
	return errors.Join(c.deleteTopic(name), c.purgeTopic(name))
}

// writeUntilPurged writes to a topic until no deleted topic is kept.
func (c *client) writeUntilPurged(topic string) error {
	for {
		kept, err := askManager[manage.Page[manage.DeletedTopic]](c, manage.Request{Op: manage.ListDeletedTopics})
		if err != nil || len(kept.Rows) == 0 {
			return err
		}
		if _, err := c.do(produceRequest(topic, 0, strings.Repeat("x", 1<<14))); err != nil {
			return err
		}
	}
}

func (r *rig) deleteTestTopic() {
	r.client(func(c *client) error { return c.deleteTopic(testTopic) })
}

func (r *rig) undeleteTestTopic() (err error) {
	r.client(func(c *client) error {
		_, err = askManager[manage.DeletedTopic](c, manage.Request{Op: manage.UndeleteTopic, Name: testTopic})
		return nil
	})
	return err
}

func TestAnUndeletedTopicHasItsRecordsAndOffsetsAfterACrash(t *testing.T) {
	forEachStorageMode(t, func(t *testing.T, r *rig) {
		committed := func() (offset int64) {
			r.client(func(c *client) (err error) {
				offset, err = c.committed("billing", testTopic)
				return err
			})
			return offset
		}
		r.client(func(c *client) error {
			return errors.Join(c.coordinator("billing"), c.retry(func() (int16, error) {
				return c.commit("billing", testTopic, 1)
			}))
		})
		r.appendValues("a", "b")
		r.deleteTestTopic()
		r.m.KillWith(sim.LoseUnsynced)
		require.NoError(t, r.boot())
		r.elapse(time.Minute)
		require.EqualValues(t, -1, committed())

		require.NoError(t, r.undeleteTestTopic())
		require.EqualValues(t, 1, committed())
		require.EqualValues(t, 2, r.appendValues("c"))
		require.Equal(t, []string{"a", "b", "c"}, r.valuesFrom(0))
	})
}

func TestATransactionEndsInATopicThatWasDeletedMeanwhile(t *testing.T) {
	r := startWithTopic(t, func(*node.Config) {})
	committer, aborter := r.newTransactor("commits", true), r.newTransactor("aborts", false)
	require.Zero(t, committer.write("committed"))
	require.Zero(t, aborter.write("aborted"))
	r.deleteTestTopic()
	require.Zero(t, committer.end(true))
	require.Zero(t, aborter.end(false))
	r.elapse(10 * time.Second)

	require.NoError(t, r.undeleteTestTopic())
	aborter.commit("next")
	r.elapse(time.Second)
	require.Equal(t, []string{"committed", "next"}, r.committedValues())
}

func TestAKeptMarkerEndsNoLaterTransaction(t *testing.T) {
	r := startWithTopic(t, func(*node.Config) {})
	r.appendValues("plain")
	w := r.newTransactor("producer", false)
	require.Zero(t, w.enroll())
	r.deleteTestTopic()
	require.Zero(t, w.end(false))
	r.elapse(10 * time.Second)
	require.NoError(t, r.undeleteTestTopic())

	require.Zero(t, w.write("later"))
	r.m.Kill()
	require.NoError(t, r.boot())
	r.elapse(time.Second)
	require.Zero(t, w.end(true))
	r.elapse(time.Second)
	require.Equal(t, []string{"plain", "later"}, r.committedValues())
}

func TestABackupKeepsTheOutcomeOfATransactionInADeletedTopic(t *testing.T) {
	for _, bump := range []bool{false, true} {
		r := startWithTopic(t, func(*node.Config) {})
		committer, aborter := r.newTransactor("commits", bump), r.newTransactor("aborts", bump)
		require.Zero(t, committer.write("committed"))
		require.Zero(t, aborter.write("aborted"))
		require.Zero(t, r.newTransactor("stays open", bump).write("undecided"))
		r.deleteTestTopic()
		require.Zero(t, committer.end(true))
		require.Zero(t, aborter.end(false))
		r.elapse(10 * time.Second)
		r.mustBackUp()

		require.Empty(t, r.restoreBackup().Transactions.Partial)
		require.NoError(t, r.undeleteTestTopic())
		require.Equal(t, []string{"committed"}, r.committedValues())
	}
}

func TestADeletedTopicIsPurgedAfterItsRetention(t *testing.T) {
	r := startWithTopic(t, func(*node.Config) {})
	r.client(func(c *client) error { return c.setDefault("weir.deleted.topic.retention.ms", "120000") })
	r.appendValues("kept record")
	r.deleteTestTopic()
	r.elapse(110 * time.Second)
	require.NotEmpty(t, r.keysWith("", "kept record"))
	r.elapse(90 * time.Second)
	require.Empty(t, r.keysWith("", "kept record"))
	require.ErrorContains(t, r.undeleteTestTopic(), "no such deleted topic")
}

func TestAFullStorePurgesDeletedTopics(t *testing.T) {
	r := newRig(t, sim.Config{Seed: 11})
	r.change = func(c *node.Config) { c.Store = nil }
	require.NoError(t, r.boot())
	r.m.Volume("store").SetCapacity(4 << 20)
	r.client(func(c *client) error { return errors.Join(c.createTopic(testTopic, 1), c.createTopic("big", 1)) })
	r.appendValues("a")
	r.deleteTestTopic()
	r.client(func(c *client) error { return c.produceUntilFull("big", func() error { return nil }) })
	require.ErrorContains(t, r.undeleteTestTopic(), "no such deleted topic")
}
