//go:build integration && fixtures

package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
)

// TestWriteFixtures rewrites the frozen fixtures with the released binary.
func TestWriteFixtures(t *testing.T) {
	source := releasedSource(t)
	require.NoError(t, os.CopyFS(filepath.Join(source, "replay"), os.DirFS("testdata/replay")))
	released, replay := goBuild(t, source, "./cmd/weir"), goBuild(t, source, "./replay")
	for _, f := range fixtures() {
		t.Run(f.name(), func(t *testing.T) {
			t.Parallel()
			d := deploy(t, released, f.nodes, map[string]string{"wal": f.wal, "upload-age": "1h"})
			c := d.client()
			c.createTopic(fixtureTopic, fixturePartitions)
			c.createTopic("deleted", 1)
			c.produceAndCommit("early", 0)
			_, err := kadm.NewClient(c.Client).DeleteTopic(c.ctx, "deleted")
			require.NoError(t, err)
			d.roll(released) // uploads everything and moves every partition
			c.produceAndCommit("late", fixtureRecords/2)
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
			f.pack(t, d.dir)
			snapshot, err := exec.Command(replay, nodeDir(f.unpack(t), 1)).Output()
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(f.file(".snapshot"), snapshot, 0o644))
		})
	}
}

func (c eventsClient) produceAndCommit(group string, from int64) {
	for ; from < fixtureGroups[group]; from += 5 {
		require.NoError(c.t, c.produce(from, from+5))
	}
	c.commit(group, from)
}

func (f fixture) pack(t *testing.T, dir string) {
	zeros := make([]byte, 64<<10)
	var packed bytes.Buffer
	zipped := gzip.NewWriter(&packed)
	archive := tar.NewWriter(zipped)
	for _, name := range dirImage(dir).Files() {
		if !strings.Contains(name, "/") && name != "addresses" {
			continue // logs and configuration
		}
		data, err := dirImage(dir).Read(name)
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
	require.NoError(t, os.MkdirAll(filepath.Dir(f.file("")), 0o755))
	require.NoError(t, os.WriteFile(f.file(".tar.gz"), packed.Bytes(), 0o644))
}
