package server

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/host/oshost"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/wal/zonal"
)

func TestZonalSettingsAreChecked(t *testing.T) {
	const stores = "--zonal-stores z.yaml "
	for args, want := range map[string]string{
		stores:                  "needs --wal object",
		stores + "--wal object": "",
		stores + "--cluster-listen 127.0.0.1:1 --form --objstore-config s.yaml": "",
	} {
		c, err := settings(t, "", strings.Fields(args)...)
		if err == nil {
			err = c.zonal.refuseUnused(&c)
		}
		if want == "" {
			require.NoError(t, err, args)
		} else {
			require.ErrorContains(t, err, want, args)
		}
	}
}

func TestAStandaloneServerKnowsItsZoneOnlyForZonalStores(t *testing.T) {
	_, err := settings(t, "", "--wal", "object", "--rack", "b")
	require.ErrorContains(t, err, "--rack applies only in cluster mode")

	c, err := settings(t, "", "--wal", "object", "--rack", "b", "--zonal-stores", "z.yaml")
	require.NoError(t, err)
	var cfg node.Config
	require.NoError(t, c.zonal.configure(&c, &cfg))
	require.Equal(t, "b", cfg.Rack)
}

func TestRestoreAbandonsZonalStoresOnlyByItsFlag(t *testing.T) {
	t.Setenv("WEIR_ABANDON_ZONAL_STORES", "true")
	_, err := runWeir("restore", "--data", t.TempDir())
	require.ErrorContains(t, err, "only on the command line")
}

// zonalRig is a source over directories. A comment in a store's file stands for its credentials.
type zonalRig struct {
	*zonalSource
	t    *testing.T
	real *oshost.Host
	dir  string
	down atomic.Bool // every test of a store fails
}

// credentialedStore tells a test which settings a store was opened with.
type credentialedStore struct {
	objectstore.Store
	settings string
}

func newZonalRig(t *testing.T) *zonalRig {
	h, _ := loggingHost(t)
	r := &zonalRig{t: t, real: h, dir: t.TempDir()}
	r.zonalSource = &zonalSource{h: h, path: filepath.Join(r.dir, "zonal.yaml")}
	r.build = func(sc *host.Scope, entry zonalEntry) (objectstore.Store, error) {
		store, err := Clouds{}.buildStore(sc, h, entry.file)
		if err != nil {
			return nil, err
		}
		settings := string(entry.file.YAML())
		if strings.Contains(settings, "# unconditional") {
			store = overwritingStore{store}
		}
		return credentialedStore{store, settings}, nil
	}
	r.probe = func(sc *host.Scope, h host.Host, store objectstore.Store) error {
		if r.down.Load() || strings.Contains(store.(credentialedStore).settings, "# wrong key") {
			return errors.New("no access")
		}
		return objectstore.Probe(sc, h, store)
	}
	for _, zone := range []string{"a", "b", "c"} {
		r.writeStore(zone, "")
	}
	r.list("a", "b")
	t.Cleanup(r.awaitTests) // before the directories are removed
	return r
}

func (r *zonalRig) write(name, text string) {
	require.NoError(r.t, os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o600))
}

func (r *zonalRig) writeStore(zone, comment string) {
	r.write(zone+".yaml", "type: FILESYSTEM\nconfig: {directory: '${CONFIG_DIR}/"+zone+"'}\n"+comment)
}

func (r *zonalRig) list(zones ...string) {
	var entries []string
	for _, zone := range zones {
		entries = append(entries, fmt.Sprintf("{zone: %s, config: %[1]s.yaml}", zone))
	}
	r.write("zonal.yaml", "stores: ["+strings.Join(entries, ", ")+"]")
}

func (r *zonalRig) awaitTests() {
	for _, store := range r.stores {
		if ended := store.check(); ended != nil {
			<-ended
		}
	}
}

// settle does what watch does until an edit has had its effect, and returns the zones in force.
func (r *zonalRig) settle() (zones string) {
	r.poll(r.real.Root())
	r.poll(r.real.Root())
	r.awaitTests()
	r.checkStores()
	r.awaitTests()
	for _, store := range r.config().Stores {
		zones += store.Zone
	}
	return zones
}

func (r *zonalRig) put(store int, key string) error {
	return r.config().Stores[store].Store.PutIfAbsent(r.real.Root(), key, objectstore.BytesBody([]byte("x")))
}

func TestTheZonalStoresFollowTheirFile(t *testing.T) {
	r := newZonalRig(t)
	require.NoError(t, r.load())
	first := r.config().Stores[0].Store
	for _, step := range []struct {
		edit           func()
		zones, problem string
	}{
		{func() { r.list("a", "b", "c") }, "abc", ""},
		{func() { r.write("zonal.yaml", "") }, "abc", "empty"},
		{func() { r.write("zonal.yaml", "stores:\n") }, "abc", "no value"},
		{func() { require.NoError(t, os.Remove(r.path)) }, "abc", "no such file"},
		{func() { r.list("a", "d") }, "abc", `the store of zone "d"`},
		{func() { r.write("d.yaml", "type: FILESYSTEM\nconfig: {directory: "+r.dir+"/a}") }, "abc", "listed twice"},
		{func() { r.list() }, "", ""},
		{func() { r.list("a", "c") }, "ac", ""},
	} {
		step.edit()
		require.Equal(t, step.zones, r.settle())
		require.Contains(t, r.config().Problem, step.problem)
		require.Equal(t, step.problem == "", r.config().Problem == "")
	}
	require.Same(t, first, r.config().Stores[0].Store, "the node keeps the first Store of a name")
}

func TestAZonalFileThatIsBeingWrittenIsNotTaken(t *testing.T) {
	r := newZonalRig(t)
	r.list("a", "b", "c")
	require.NoError(t, r.load())
	r.list("a", "b")
	r.poll(r.real.Root())
	require.Len(t, r.config().Stores, 3)
}

func TestNewSettingsOfAZonalStoreTakeEffectOnceTheyWork(t *testing.T) {
	r := newZonalRig(t)
	r.writeStore("a", "# first key")
	require.NoError(t, r.load())
	r.settle()
	store := r.listed[0]
	for _, step := range []struct{ written, used, problem string }{
		{"# wrong key", "# first key", "do not work: no access"},
		{"# second key", "# second key", ""},
	} {
		r.writeStore("a", step.written)
		r.settle()
		used, err := store.tested()
		require.NoError(t, err)
		require.Contains(t, used.(credentialedStore).settings, step.used)
		require.Contains(t, r.config().Problem, step.problem)
		require.Equal(t, step.problem == "", r.config().Problem == "")
	}
}

func TestAZonalStoreTakesNoConditionalWriteBeforeItHasPassed(t *testing.T) {
	r := newZonalRig(t)
	r.down.Store(true)
	r.writeStore("b", "# unconditional")
	r.write("c", "a file where the directory should be")
	r.list("a", "b", "c")
	require.NoError(t, r.load(), "stores that are down do not hold up the start")
	require.ErrorContains(t, r.put(0, "key"), "has not passed its test: no access")
	_, err := r.listed[0].Head(r.real.Root(), "key")
	require.ErrorIs(t, err, objectstore.ErrNotFound, "it can be read, and was not written")
	require.ErrorContains(t, r.put(2, "key"), "has not passed its test")

	r.awaitTests()
	r.down.Store(false)
	require.NoError(t, os.Remove(filepath.Join(r.dir, "c")))
	require.NoError(t, r.put(0, "key"))
	require.NoError(t, r.put(2, "key"))
	opened, err := r.listed[2].tested()
	require.NoError(t, err)
	require.Equal(t, opened.Name(), r.listed[2].Name())

	require.ErrorIs(t, r.put(1, "key"), node.ErrZonalStores)
	_, err = r.listed[1].Head(r.real.Root(), "key")
	require.ErrorIs(t, err, node.ErrZonalStores)
}

func TestZonalDirectoriesAreFreeUnlessTheFileHasPrices(t *testing.T) {
	const (
		directory = "stores: [{zone: a, config: a.yaml}, "
		another   = "{zone: b, config: b.yaml}]\n"
		bucket    = "{zone: b, url: 's3://zonal?endpoint=http://127.0.0.1:1'}]\n"
	)
	r := newZonalRig(t)
	for text, want := range map[string]float64{
		directory + another:                    0,
		directory + another + "commit_cost: 2": 2,
		directory + bucket:                     zonal.DefaultLimits().CommitTokens,
	} {
		r.write("zonal.yaml", text)
		reading := r.read()
		require.NoError(t, reading.err)
		require.InDelta(t, want, reading.limits.CommitTokens, 0, text)
	}
}

func TestAnEditMayKeepTwoZonalStoresInOneSiteButNotAddThem(t *testing.T) {
	r := newZonalRig(t)
	r.write("b.yaml", "type: FILESYSTEM\nprefix: b\nconfig: {directory: "+r.dir+"/a}")
	require.NoError(t, r.load(), "only the node can tell whether the cluster has used them")
	r.list("c", "b", "a")
	require.Equal(t, "cba", r.settle())
	r.list("a", "c")
	require.Equal(t, "ac", r.settle())
	r.list("a", "b", "c")
	require.Equal(t, "ac", r.settle())
	require.Contains(t, r.config().Problem, "are both in the directory "+r.dir+"/a")
}
