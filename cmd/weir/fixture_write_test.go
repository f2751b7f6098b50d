//go:build integration && fixtures

package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/broker/fsck"
)

// TestWriteFixtures writes the fixtures of each release that has none, with that release's binary.
func TestWriteFixtures(t *testing.T) {
	for _, r := range releases {
		if _, err := os.Stat(filepath.Join("testdata", r.commit)); err == nil {
			t.Logf("the fixtures of %s are frozen", r.commit)
			continue
		}
		source := r.source(t)
		require.NoError(t, os.CopyFS(filepath.Join(source, "replay"), os.DirFS("testdata/replay")))
		released, replay := goBuild(t, source, "./cmd/weir"), goBuild(t, source, "./replay")
		for _, f := range r.fixtures() {
			t.Run(f.name(), func(t *testing.T) {
				t.Parallel()
				packArchive(t, f.write(t, released), f.file(".tar.gz"))
				snapshot, err := exec.Command(replay, nodeDir(f.unpack(t), 1)).Output()
				require.NoError(t, err)
				require.NoError(t, os.WriteFile(f.file(".snapshot"), snapshot, 0o644))
			})
		}
	}
}

// write runs the released binary, and returns the directory with what it stored.
func (f fixture) write(t *testing.T, released string) string {
	settings := map[string]string{"wal": f.wal, "upload-age": "1h"}
	if f.hasFeatures() {
		settings["acls"], settings["acl-super-users"] = "true", fixtureSuperUser
	}
	if f.routed() {
		settings["zone-routing"] = "true"
		settings["zone-routing-min-rate"] = "0"
	}
	if f.hasLightOffers() {
		delete(settings, "zone-routing-min-rate")
	}
	if f.hasSafeguards() && f.nodes > 1 {
		settings["balance"] = "false" // a move would upload the records that a crash should leave in a WAL
	}
	d := deploy(t, released, f.nodes, settings)
	if f.hasDormant() {
		d.writeIdle(released)
	}
	c := d.client()
	c.createTopic(fixtureTopic, fixturePartitions)
	c.createTopic("deleted", 1)
	c.produceAndCommit("early", 0)
	_, err := kadm.NewClient(c.Client).DeleteTopic(c.ctx, "deleted")
	require.NoError(t, err)
	features := &featureWriter{eventsClient: c}
	if f.hasFeatures() {
		features.writeEarly()
	}
	if f.hasSafeguards() {
		c.writeEarlyImports()
	}
	d.roll(released, f.zonalArgs(t, d.dir)...) // uploads everything and moves every partition
	if f.hasZonalStores() {
		d.awaitMetric("weir_zonal_stores_in_use 3")
	}
	c.produceAndCommit("late", fixtureRecords/2)
	if f.hasSafeguards() {
		c.writeLateImports()
	}
	if f.hasFeatures() {
		features.writeLate()
		features.save(d.dir)
	}
	for f.routed() && !f.hasLightOffers() && !hasRelayObjects(t, d.dir) { // brokers delete them every few seconds
		c.requireRecords(fixtureRecords, kgo.ClientID(routedClientID))
		c.requireRecords(fixtureRecords, kgo.ClientID("fixture,zone=b"))
		require.NoError(t, c.ctx.Err())
	}
	c.Close()
	var addresses []string
	for _, n := range d.Nodes() {
		addresses = append(addresses, n.Cluster)
		if f.crashed {
			require.NoError(t, d.Kill(n.ID))
		}
	}
	d.down()
	require.NoError(t, os.WriteFile(filepath.Join(d.dir, "addresses"), []byte(strings.Join(addresses, "\n")), 0o644))
	f.requireWALContent(t, d.dir)
	if f.routed() && f.crashed {
		require.True(t, hasRelayObjects(t, d.dir))
	}
	return d.dir
}

func hasRelayObjects(t *testing.T, dir string) bool {
	objects, err := filepath.Glob(filepath.Join(dir, "store", "objects", "objects", "relay", "*", "*", "*"))
	require.NoError(t, err)
	return len(objects) > 0
}

// requireWALContent checks that every topic of a crashed fixture has records only in the WAL, and none of a clean one.
func (f fixture) requireWALContent(t *testing.T, dir string) {
	out, err := runWeir(slices.Concat(fsckArgs(t, dir, f.nodes), f.zonalArgs(t, dir), []string{"--json"})...)
	require.NoError(t, err, out)
	var report fsck.Report
	require.NoError(t, json.Unmarshal([]byte(out), &report))
	onlyInWAL := map[string]int64{}
	for _, s := range report.Streams {
		onlyInWAL[s.Topic] += s.Owed
	}
	require.Contains(t, onlyInWAL, fixtureTopic)
	delete(onlyInWAL, idleTopic) // a dormant partition has nothing there
	for topic, offsets := range onlyInWAL {
		require.Equal(t, f.crashed, offsets > 0, "offsets only in the WAL, of %s: %v", topic, onlyInWAL)
	}
}

func (c eventsClient) produceAndCommit(group string, from int64) {
	for ; from < fixtureGroups[group]; from += 5 {
		require.NoError(c.t, c.produce(from, from+5))
	}
	c.commit(group, from)
}

func packArchive(t *testing.T, dir, path string) {
	zeros := make([]byte, 64<<10)
	var packed bytes.Buffer
	zipped := gzip.NewWriter(&packed)
	archive := tar.NewWriter(zipped)
	for _, name := range filesBelow(t, dir) {
		if !strings.Contains(name, "/") && name != "addresses" && name != featureStateFile {
			continue // logs and configuration
		}
		data, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		for at := 0; at <= len(data); at += len(zeros) {
			block := data[at:min(at+len(zeros), len(data))]
			if bytes.Equal(block, zeros) && at+len(block) < len(data) {
				continue
			}
			require.NoError(t, archive.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: int64(len(block)),
				PAXRecords: map[string]string{fixtureOffsetKey: strconv.Itoa(at)}}))
			_, err = archive.Write(block)
			require.NoError(t, err)
		}
	}
	require.NoError(t, errors.Join(archive.Close(), zipped.Close()))
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(t, os.WriteFile(path, packed.Bytes(), 0o644))
}

// filesBelow returns the files of a directory tree, relative to it and in lexical order.
func filesBelow(t *testing.T, dir string) (names []string) {
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			names = append(names, name)
		}
		return err
	}))
	return names
}
