package fsck

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"

	"github.com/weirmq/weir/controller/metadata"
)

const doBackup = "no record is affected; the server writes a new marker and snapshot when it starts"

// backupPrefix returns the prefix of the cluster's keys that docs/internals/format/bucket.md describes.
func (c *checker) backupPrefix() string {
	cluster, _ := c.clusterID()
	return "clusters/" + cluster.String() + "/"
}

// checkBackup verifies the marker, the epoch claims, the stop records and the newest metadata snapshot.
func (c *checker) checkBackup() {
	prefix, newest := c.backupPrefix(), ""
	for _, key := range slices.Sorted(maps.Keys(c.keys)) {
		name, ours := strings.CutPrefix(key, prefix)
		switch {
		case !ours || c.o.Quick || name == "ping" || strings.HasPrefix(name, "backups/"): // only a running backup reads those
		case strings.HasPrefix(name, "snapshots/") && !strings.HasPrefix(name, "snapshots/stop-"):
			newest = key
		default:
			c.checkBackupObject(key, func(raw []byte) error { return c.checkBackupRecord(key, name, raw) })
		}
	}
	if newest != "" {
		c.checkBackupObject(newest, func(raw []byte) error { return c.checkSnapshot(newest, raw) })
	}
}

func (c *checker) checkBackupObject(key string, check func([]byte) error) {
	raw, err := c.bucket.Get(key)
	if errors.Is(err, ErrMissing) { // pruned since the listing
		return
	}
	if err != nil {
		c.find(Finding{Kind: Unreadable, Where: "object " + key, What: err.Error(), Do: "try again"})
	} else if err := check(raw); err != nil {
		c.find(Finding{Kind: BadObject, Where: "object " + key, What: err.Error(), Do: doBackup})
	}
}

// recordBody checks a bucket record and returns its JSON. The record's first line is "weir-bucket <version>
// <checksum>", where the checksum is the CRC-32C of the JSON plus the version, which is 1.
func recordBody(raw []byte) ([]byte, error) {
	line, body, _ := bytes.Cut(raw, []byte("\n"))
	if string(line) != fmt.Sprintf("weir-bucket 1 %08x", crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli))+1) {
		return nil, errors.New("its header or checksum is wrong")
	}
	return body, nil
}

func (c *checker) checkBackupRecord(key, name string, raw []byte) error {
	body, err := recordBody(raw)
	if err != nil {
		return err
	}
	var record struct{ Progress metadata.Progress }
	if err := json.Unmarshal(body, &record); err != nil {
		return err
	}
	if name == "marker" && c.state.Behind(record.Progress) {
		c.find(Finding{Kind: Identity, Where: "object " + key, What: "the bucket is newer than the metadata",
			Do: "run the cluster from the directory that used the bucket last, and keep this one; " +
				"only if that is lost, run weir restore with a new --data"})
	}
	return nil
}

// checkSnapshot checks that a metadata snapshot decodes and matches its key. It also notes the objects that the
// snapshot refers to but that are gone, which a restore would miss. That is not a fault, because the garbage collector
// deletes such objects early below feature level 3 and while the store is full.
func (c *checker) checkSnapshot(key string, raw []byte) error {
	s, err := metadata.Restore(raw)
	if err != nil {
		return err
	}
	cluster, _ := s.Cluster()
	index, _ := s.Index()
	if key != fmt.Sprintf("clusters/%s/snapshots/%016x-%016x", cluster, s.Progress().Epoch, index) {
		return errors.New("its content does not match its key")
	}
	var gone []string
	for _, id := range s.Objects() {
		if _, there := c.keys[id.Key(cluster)]; !there {
			gone = append(gone, id.Key(cluster))
		}
	}
	if len(gone) > 0 {
		c.note(Finding{Kind: Pending, Where: "object " + key,
			What: fmt.Sprintf("the newest metadata snapshot refers to %d deleted objects: %s", len(gone), cut(gone))})
	}
	return nil
}
