package main

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller"
	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/host/oshost"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/objectstore/filestore"
)

// testdata/COMMIT has eight Kafka fixtures for each release. All hold records, group offsets and producer state. From
// version 0.2.0 on they also hold the following, part of it in objects and, after a crash, part only in the WAL:
//
//   - Committed, aborted and open transactions of both protocol versions, with offsets.
//   - Compacted topics with kept and expired tombstones, and dirty records.
//   - Classic and KIP-848 groups, empty and with a member, who must commit without rejoining.
//   - Share groups with accepted, rejected, released and locked records.
//   - SCRAM users, ACLs and quotas.
//   - In clusters from version 0.4.0 on, zone routes and, after a crash, relay objects.
//
// Those of version 0.5.0 add the formats of level 8:
//
//   - An import that is being copied and a promoted one, with gaps, a hold and a group's copied offset.
//   - With an object WAL, three zonal stores. The standalone server wrote to two prefixes of one directory, which must
//     now count as one.
//   - On a standalone server, partitions that were dormant through a stop and a crash.
//
// Those of version 0.7.0 add the formats of level 9:
//
//   - The compacted topics were compacted in steps.
//   - In clusters that stopped cleanly, the brokers' route offers are light.
//
// A release that adds no format, such as version 0.6.0, has only two crashed fixtures, one with each kind of WAL.
//
// The expected values are in each archive's expected.json, recorded from what the release acknowledged to its clients.
// The tests set the nodes' wall clocks to the time of writing, because the open transactions would otherwise have timed
// out.

const (
	fixtureTopic      = "events"
	fixturePartitions = 3
	fixtureRecords    = 40 // per partition; a crashed fixture has the second half only in its WALs
	fixtureRingBytes  = 64 << 20
	// fixtureOffsetKey is the PAX record with the offset of an entry in its file: archives omit blocks of zeros.
	fixtureOffsetKey = "WEIR.offset"
	// upgradeTimeout only ends a test that hangs.
	upgradeTimeout = 5 * time.Minute
)

// fixtureGroups are the committed offsets, on every partition. Each group committed after producing up to its offset.
var fixtureGroups = map[string]int64{"early": fixtureRecords / 2, "late": fixtureRecords}

// release is a released commit, with the newest feature level that it supports.
type release struct {
	commit string
	level  metadata.Level
}

var releases = []release{
	{"452693c", metadata.LevelBase},
	{"4b0234f", metadata.LevelTransactions},
	{"b5745262", metadata.LevelRecovery},
	{"a30e20fe", metadata.LevelDelivery},
	{"09019e9d", metadata.LevelSafeguards},
	{"77278726", metadata.LevelSafeguards},
	{"5d9a9307", metadata.LevelBoundedWork},
}

// addsFormats reports whether the release is the first with its feature level.
func (r release) addsFormats() bool {
	first := slices.IndexFunc(releases, func(other release) bool { return other.level == r.level })
	return releases[first] == r
}

// hasFeatures reports whether the release has what a featureState describes.
func (r release) hasFeatures() bool { return r.level >= metadata.LevelTransactions }

// fixture is a frozen copy of everything a released binary stored: node-N/, volumes/ and store/.
type fixture struct {
	release
	nodes   int
	wal     string
	crashed bool
	// sharesSite says that the two zonal stores with the WAL's objects are in one directory.
	sharesSite bool
	// converts says that a standalone server's data is started as a cluster, which raises the level by itself.
	converts bool
}

func fixtures() (all []fixture) {
	for _, r := range releases {
		all = append(all, r.fixtures()...)
	}
	return all
}

func (r release) fixtures() (all []fixture) {
	if !r.addsFormats() {
		return []fixture{
			{release: r, nodes: 1, wal: walOnVolume, crashed: true},
			{release: r, nodes: 3, wal: walOfObjects, crashed: true},
		}
	}
	for _, nodes := range []int{1, 3} {
		for _, wal := range []string{walOnVolume, walOfObjects} {
			sharesSite := r.commit == "09019e9d" && nodes == 1 && wal == walOfObjects // no other release accepts that
			for _, crashed := range []bool{false, true} {
				all = append(all, fixture{release: r, nodes: nodes, wal: wal, crashed: crashed, sharesSite: sharesSite})
			}
		}
	}
	return all
}

func (f fixture) name() string {
	shape, end := "standalone", "clean"
	if f.nodes > 1 {
		shape = "cluster"
	}
	if f.crashed {
		end = "crashed"
	}
	return f.commit + "/" + shape + "-" + f.wal + "-" + end
}

func (f fixture) file(ext string) string {
	return filepath.Join("testdata", f.name()+ext)
}

func nodeDir(dir string, id int) string { return filepath.Join(dir, fmt.Sprint("node-", id)) }

func (f fixture) unpack(t *testing.T) string { return unpackArchive(t, f.file(".tar.gz")) }

func unpackArchive(t *testing.T, name string) string {
	dir := t.TempDir()
	file, err := os.Open(name)
	require.NoError(t, err)
	defer func() { require.NoError(t, file.Close()) }()
	unzipped, err := gzip.NewReader(file)
	require.NoError(t, err)
	for archive := tar.NewReader(unzipped); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return dir
		}
		require.NoError(t, err)
		data, err := io.ReadAll(archive)
		require.NoError(t, err)
		offset, err := strconv.ParseInt(header.PAXRecords[fixtureOffsetKey], 10, 64)
		require.NoError(t, err)
		path := filepath.Join(dir, header.Name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		out, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o644)
		require.NoError(t, err)
		_, err = out.WriteAt(data, offset)
		require.NoError(t, errors.Join(err, out.Close()))
	}
}

// aliasedHost serves the cluster addresses recorded in a fixture on free ports, and dials no other address.
type aliasedHost struct {
	host.Host
	actual *sync.Map     // by recorded address
	shift  time.Duration // of the wall clock
}

func (a aliasedHost) Wall() time.Time { return a.Host.Wall().Add(a.shift) }

func (a aliasedHost) Network() host.Network { return a }

func (a aliasedHost) Listen(addr string) (host.Listener, error) {
	l, err := a.Host.Network().Listen("127.0.0.1:0")
	if err == nil {
		a.actual.Store(addr, l.Addr())
	}
	return l, err
}

func (a aliasedHost) Dial(sc *host.Scope, addr string) (host.Conn, error) {
	if actual, ok := a.actual.Load(addr); ok {
		return a.Host.Network().Dial(sc, actual.(string))
	}
	return nil, fmt.Errorf("no node listens on %s yet", addr)
}

func fixtureHost(t *testing.T, data, volumes string) *oshost.Host {
	h, err := oshost.New(oshost.Config{Data: data, Volumes: volumes, Log: slog.NewTextHandler(t.Output(), nil)})
	require.NoError(t, err)
	t.Cleanup(func() { h.Close(nil); h.Wait() })
	return h
}

// openFixture is a fixture whose nodes run in this process.
type openFixture struct {
	nodes     []*node.Node
	stop      func()
	shift     time.Duration // of the nodes' wall clocks
	addresses *sync.Map     // see aliasedHost
	want      *featureState // nil if the release has none
}

// start runs the fixture's nodes, and waits until they give clients their new endpoints.
func (f fixture) start(t *testing.T, dir string) (o openFixture) {
	if f.hasFeatures() {
		o.want = readFeatureState(t, dir)
		o.shift = time.Until(o.want.Written) // on today's clock its open transactions have timed out
	}
	recorded, err := os.ReadFile(filepath.Join(dir, "addresses"))
	require.NoError(t, err)
	disk := fixtureHost(t, dir, "").Disk()
	bucket, err := disk.Volume(nil, "store")
	require.NoError(t, err)
	var actual sync.Map
	var wg sync.WaitGroup
	nodes := make([]*node.Node, f.nodes)
	errs, scopes := make([]error, f.nodes), make([]*host.Scope, f.nodes)
	for i := range nodes {
		h := fixtureHost(t, nodeDir(dir, i+1), filepath.Join(dir, "volumes"))
		scopes[i] = h.Root()
		cfg := node.Default(memoryMin)
		cfg.Listen, cfg.ObjectWAL = "127.0.0.1:0", f.wal == walOfObjects
		cfg.WALCapacity, cfg.MetaBytes = fixtureRingBytes, fixtureRingBytes
		cfg.Collect.First = time.Hour // or old group offsets would expire during a slow test
		if f.nodes > 1 {
			cfg.Join, cfg.Tick = strings.Fields(string(recorded)), 30*time.Millisecond
			cfg.ClusterListen, cfg.NodeID = cfg.Join[i], int32(i+1)
		}
		if f.routed() {
			configureRouting(&cfg)
		}
		if f.hasZonalStores() {
			cfg.Zonal = f.zonalSource(t, h, disk)
		}
		if f.hasFeatures() {
			cfg.Authorization = broker.Authorization{Enabled: true, SuperUsers: fixtureSuperUser}
			cfg.Listeners.More = []broker.Listener{{Name: loginListener, Listen: "127.0.0.1:0",
				Security: broker.Security{Mechanisms: []broker.Mechanism{broker.ScramSHA256, broker.ScramSHA512}}}}
		}
		cfg.Store, err = filestore.New(h, bucket, "objects", "fixture")
		require.NoError(t, err)
		wg.Go(func() { nodes[i], errs[i] = node.Start(h.Root(), aliasedHost{h, &actual, o.shift}, cfg) })
	}
	if f.nodes > 1 && !f.converts && f.level < metadata.LevelNewest {
		f.raiseLevel(t, aliasedHost{fixtureHost(t, dir, ""), &actual, 0}, strings.Fields(string(recorded)))
	}
	wg.Wait()
	require.NoError(t, errors.Join(errs...))
	for _, n := range nodes {
		require.Eventually(t, func() bool { return knowsEndpoints(n, nodes) }, upgradeTimeout, 10*time.Millisecond)
	}
	o.nodes = nodes
	o.addresses = &actual
	o.stop = func() {
		for i, n := range nodes {
			wg.Go(func() { errs[i] = n.Stop(scopes[i]) })
		}
		wg.Wait()
		require.NoError(t, errors.Join(errs...))
	}
	return o
}

// raiseLevel does what weir cluster upgrade does. Below the minimum the brokers wait for it, so they recover the old
// WALs at the new level.
func (f fixture) raiseLevel(t *testing.T, h host.Host, addresses []string) {
	sc := fixtureHost(t, t.TempDir(), "").Root()
	strangers := rpc.NewPool(sc, h, rpc.PoolConfig{Node: -1})
	var status api.StatusAnswer
	require.Eventually(t, func() bool {
		response, err := strangers.Call(sc, addresses[0], api.Status, nil, time.Second)
		if err == nil {
			status, err = api.DecodeStatus(response)
		}
		return err == nil && metadata.Level(status.Level) == f.level
	}, upgradeTimeout, 10*time.Millisecond)
	operator := rpc.NewPool(sc, h, rpc.PoolConfig{Cluster: status.Cluster, Node: -1})
	request := api.UpgradeRequest{Level: uint32(metadata.LevelNewest)}.Encode()
	require.Eventually(t, func() bool {
		return slices.ContainsFunc(addresses, func(address string) bool {
			_, err := operator.Call(sc, address, api.Upgrade, request, time.Minute)
			return err == nil
		})
	}, upgradeTimeout, 20*time.Millisecond)
	require.NoError(t, errors.Join(strangers.Close(sc), operator.Close(sc)))
}

func (o openFixture) client(t *testing.T, seed *node.Node) eventsClient {
	c := newEventsClient(t, []string{seed.Advertised()})
	c.shift = o.shift
	return c
}

// runWeir runs a command of this build in this process.
func runWeir(args ...string) (string, error) {
	var out strings.Builder
	cmd := rootCommand()
	cmd.SetOut(&out)
	cmd.SetArgs(args)
	err := cmd.Execute()
	return out.String(), err
}

func writeStoreConfig(t *testing.T, dir string) string {
	path := filepath.Join(dir, "store.yaml")
	config := fmt.Sprintf("type: FILESYSTEM\nconfig:\n  directory: %s\n", filepath.Join(dir, "store"))
	require.NoError(t, os.WriteFile(path, []byte(config), 0o644))
	return path
}

func fsckArgs(t *testing.T, dir string, nodes int) []string {
	args := []string{"--data", nodeDir(dir, 1)}
	if nodes > 1 {
		args = []string{"--volumes", filepath.Join(dir, "volumes")}
		for id := 1; id <= nodes; id++ {
			args = append(args, nodeDir(dir, id))
		}
	}
	return append([]string{"fsck", "--objstore-config", writeStoreConfig(t, dir)}, args...)
}

func requireCleanFsck(t *testing.T, dir string, nodes int, flags ...string) {
	out, err := runWeir(append(fsckArgs(t, dir, nodes), flags...)...)
	require.NoError(t, err, out)
}

func requireLevel(t *testing.T, n *node.Node, want metadata.Level) {
	require.Eventually(t, func() (reached bool) {
		n.Metadata().Read(func(s *metadata.State) { reached = s.Level() == want })
		return reached
	}, upgradeTimeout, 10*time.Millisecond)
}

func TestReleasedDataOpensWhole(t *testing.T) {
	for _, f := range fixtures() {
		t.Run(f.name(), func(t *testing.T) {
			t.Parallel()
			dir := f.unpack(t)
			o := f.start(t, dir)
			nodes := o.nodes
			c := o.client(t, nodes[0])
			c.requireRecords(fixtureRecords)
			for group, offset := range fixtureGroups {
				c.requireCommitted(group, offset)
			}
			for p := range int32(fixturePartitions) {
				c.requireDeduplicated(p)
			}
			if f.routed() {
				o.requireRouting(t)
			}
			if f.hasZonalStores() {
				f.requireZonalStores(t, nodes[0])
			}
			requireLevel(t, nodes[0], metadata.LevelNewest)
			require.NoError(t, c.produce(fixtureRecords, fixtureRecords+5))
			c.requireRecords(fixtureRecords + 5)
			o.requireFeatures(c)
			if f.hasSafeguards() {
				c.requireImports()
			}
			if f.hasDormant() {
				c.requireIdle()
			}
			c.Close()
			o.stop()
			requireCleanFsck(t, dir, f.nodes, f.zonalArgs(t, dir)...)
		})
	}
}

// After a clean stop, the bucket alone has everything, whichever release wrote it.
func TestReleasedBucketsAreRestored(t *testing.T) {
	for _, f := range fixtures() {
		if f.crashed || f.wal != walOnVolume || f.commit == "452693c" { // the first release kept no metadata in the bucket
			continue
		}
		t.Run(f.name(), func(t *testing.T) {
			t.Parallel()
			dir := f.unpack(t)
			require.NoError(t, os.RemoveAll(filepath.Join(dir, "volumes")))
			for id := 1; id <= f.nodes; id++ {
				require.NoError(t, os.RemoveAll(nodeDir(dir, id)))
			}
			out, err := runWeir("restore", "--data", nodeDir(dir, 1), "--objstore-config", writeStoreConfig(t, dir),
				"--metadata-size", fmt.Sprint(fixtureRingBytes), "--confirm-stopped")
			require.NoError(t, err, out)
			f.nodes = 1
			o := f.start(t, dir)
			c := o.client(t, o.nodes[0])
			c.requireRecords(fixtureRecords)
			for group, offset := range fixtureGroups {
				c.requireCommitted(group, offset)
			}
			requireLevel(t, o.nodes[0], metadata.LevelNewest)
			c.Close()
			o.stop()
		})
	}
}

// knowsEndpoints reports whether n's metadata has the current Kafka endpoint of every node.
func knowsEndpoints(n *node.Node, nodes []*node.Node) bool {
	known := 0
	n.Metadata().Read(func(s *metadata.State) {
		for _, other := range nodes {
			b, _ := s.Broker(other.ID())
			if len(b.Endpoints) > 0 && fmt.Sprint(b.Endpoints[0].Host, ":", b.Endpoints[0].Port) == other.Advertised() {
				known++
			}
		}
	})
	return known == len(nodes)
}

// Replicas of a mixed cluster diverge unless all releases apply a log to the same state.
func TestReleasedLogReplaysToTheIdenticalSnapshot(t *testing.T) {
	for _, f := range fixtures() {
		t.Run(f.name(), func(t *testing.T) {
			want, err := os.ReadFile(f.file(".snapshot"))
			require.NoError(t, err)
			h := fixtureHost(t, nodeDir(f.unpack(t), 1), "")
			c, err := controller.Open(h.Root(), h, controller.Config{LogBytes: fixtureRingBytes})
			require.NoError(t, err)
			require.NoError(t, c.Close(h.Root()))
			c.Read(func(s *metadata.State) {
				_, replayed := s.TopicByName(fixtureTopic)
				require.True(t, replayed)
				require.Equal(t, f.routed(), len(routeEntities(s)) > 0)
				require.Equal(t, f.hasLightOffers(), hasLightOffer(s))
				require.Equal(t, want, s.Snapshot())
			})
		})
	}
}
