package node_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/broker/objects/backup"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

const targetPrefix = "target"

func below(store objectstore.Store, prefix string) objectstore.Store {
	store, _ = objectstore.WithPrefix(store, prefix) // the prefixes are valid
	return store
}

func askManager[T any](c *client, r manage.Request) (none T, _ error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(manage.Tag, r.Encode())
	resp, err := c.do(req)
	if err != nil {
		return none, err
	}
	var body []byte
	resp.(*kmsg.DescribeClusterResponse).UnknownTags.Each(func(_ uint32, value []byte) { body = value })
	return manage.DecodeResponse[T](body)
}

// backUp runs a backup into targetPrefix. change may be nil.
func (r *rig) backUp(change func(*backup.Config)) (result backup.Result, err error) {
	r.client(func(c *client) error {
		cfg := backup.Config{Host: c.h, Source: r.w.Store(c.h), Target: below(r.w.Store(c.h), targetPrefix)}
		cfg.Ask = func(sc *host.Scope, request manage.Request) (manage.BackupStep, error) {
			own := &client{h: c.h, sc: sc}
			defer own.close()
			return askManager[manage.BackupStep](own, request)
		}
		if change != nil {
			change(&cfg)
		}
		b := backup.New(cfg)
		result, err = b.Take(c.sc)
		return b.Release(c.sc)
	})
	return result, err
}

func (r *rig) mustBackUp() backup.Result {
	r.t.Helper()
	result, err := r.backUp(nil)
	require.NoError(r.t, err)
	return result
}

// restoreBackup replaces the server by one that is restored from targetPrefix into another store.
func (r *rig) restoreBackup() node.Restored {
	r.t.Helper()
	r.m.Kill()
	for _, v := range dataVolumes {
		r.m.Wipe(v)
	}
	original := r.change
	r.change = func(c *node.Config) {
		original(c)
		c.Backup = below(c.Store, targetPrefix)
		c.Store = below(c.Store, "restored")
	}
	report, err := r.restore(uuid.UUID{})
	require.NoError(r.t, err)
	require.NoError(r.t, r.boot())
	return report
}

// keysWith returns the keys below prefix of the objects that contain text.
func (r *rig) keysWith(prefix, text string) []string {
	return slices.DeleteFunc(r.w.Objects(), func(key string) bool {
		data, _ := r.w.Object(key)
		return !strings.HasPrefix(key, prefix) || !strings.Contains(string(data), text)
	})
}

func TestABackupOfARunningServerIsRestored(t *testing.T) {
	forEachStorageMode(t, func(t *testing.T, r *rig) {
		r.newTransactor("done", false).commit("committed")
		require.Zero(t, r.newTransactor("open", true).write("undecided"))
		r.appendValues("only in the WAL")
		r.mustBackUp()
		later := r.appendValues("after the backup")

		require.Empty(t, r.restoreBackup().Warnings)
		require.Greater(t, r.appendValues("new"), later, "no offset is reused")
		require.Equal(t, []string{"committed", "only in the WAL", "new"}, r.committedValues())
	})
}

func TestALaterBackupCopiesOnlyWhatIsNew(t *testing.T) {
	r := startWithTopic(t, func(*node.Config) {})
	r.appendValues(strings.Repeat("x", 50_000))
	require.Greater(t, r.mustBackUp().CopiedBytes, int64(50_000))
	require.Zero(t, r.mustBackUp().CopiedBytes)
	r.appendValues("small")
	require.Less(t, r.mustBackUp().CopiedBytes, int64(2_000))
	require.Len(t, r.keysWith(targetPrefix+"/backups/", ""), 2)
}

// refusesSnapshots fails a backup at its last step.
type refusesSnapshots struct{ objectstore.Store }

func (s refusesSnapshots) Put(sc *host.Scope, key string, body objectstore.Body) error {
	if strings.HasPrefix(key, "backups/") {
		return objectstore.Terminal(errors.New("refused"))
	}
	return s.Store.Put(sc, key, body)
}

func TestAFailedBackupLeavesThePreviousOne(t *testing.T) {
	r := startWithTopic(t, func(*node.Config) {})
	r.appendValues("a")
	r.mustBackUp()
	r.appendValues("b")
	_, err := r.backUp(func(c *backup.Config) { c.Target = refusesSnapshots{c.Target} })
	require.ErrorContains(t, err, "refused")
	r.restoreBackup()
	require.Equal(t, []string{"a"}, r.valuesFrom(0))
}

func TestABackupRefusesACorruptSource(t *testing.T) {
	r := startWithTopic(t, func(*node.Config) {})
	r.appendValues("to be corrupted")
	r.elapse(2 * time.Second)
	key := r.keysWith("", "to be corrupted")[0]
	data, _ := r.w.Object(key)
	r.w.FlipObject(key, strings.Index(string(data), "to be corrupted"), 1)
	_, err := r.backUp(nil)
	require.ErrorContains(t, err, "missing or corrupt")
	require.Empty(t, r.keysWith(targetPrefix+"/backups/", ""))
}

func TestACorruptBackupIsSkippedOrRepaired(t *testing.T) {
	for _, reread := range []bool{false, true} {
		r := startWithTopic(t, func(*node.Config) {})
		r.appendValues("first")
		r.mustBackUp()
		r.appendValues("second")
		r.mustBackUp()
		key := r.keysWith(targetPrefix, "second")[0]
		data, _ := r.w.Object(key)
		r.w.FlipObject(key, strings.Index(string(data), "second"), 1)
		if !reread {
			require.Contains(t, r.restoreBackup().Warnings[0], "skipped the backup")
			require.Equal(t, []string{"first"}, r.valuesFrom(0))
			continue
		}
		_, err := r.backUp(func(c *backup.Config) { c.Reread = true })
		require.NoError(t, err)
		require.Empty(t, r.restoreBackup().Warnings)
		require.Equal(t, []string{"first", "second"}, r.valuesFrom(0))
	}
}

func TestTheHoldOfADeadBackupExpires(t *testing.T) {
	r := startWithTopic(t, func(*node.Config) {})
	r.appendValues("held record")
	r.elapse(2 * time.Second)
	var step manage.BackupStep
	r.client(func(c *client) (err error) {
		step, err = askManager[manage.BackupStep](c, manage.Request{Op: manage.CutForBackup, Name: "0123456789abcdef"})
		return errors.Join(err, c.deleteAndPurge(testTopic))
	})
	r.elapse(manage.BackupHoldTimeout - time.Minute)
	require.NotEmpty(t, r.keysWith("", "held record"))
	require.Contains(t, r.w.Objects(), step.Snapshot)

	r.elapse(3 * time.Minute)
	require.Empty(t, r.keysWith("", "held record"))
	require.NotContains(t, r.w.Objects(), step.Snapshot)
	r.node.Metadata().Read(func(s *metadata.State) { require.Empty(t, s.Entities().BackupHolds()) })
}
