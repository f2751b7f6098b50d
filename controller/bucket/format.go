package bucket

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/weirmq/weir/controller/metadata"
)

// The prefixes of this package's keys.
const (
	Prefix    = "clusters/"   // in the data store
	WALPrefix = "wal-stores/" // in a separate WAL store
)

const (
	markerName     = "marker"
	pingName       = "ping"
	claimsDir      = "epochs/"
	snapshotsDir   = "snapshots/"
	claimFormat    = claimsDir + "%016x"
	snapshotFormat = snapshotsDir + "%016x-%016x"
	stopFormat     = snapshotsDir + "stop-%016x"

	recordVersion = 1
	recordHeader  = "weir-bucket %d %08x\n"
)

// ErrCorrupt is returned for an object that fails its checks.
var ErrCorrupt = errors.New("corrupt object")

// Marker tells that the bucket belongs to a cluster, and how far that cluster has got.
type Marker struct {
	Progress metadata.Progress `json:"progress"`
	Snapshot SnapshotID        `json:"snapshot"` // the newest that the writer knew; listings may lag
	WallMs   int64             `json:"wall_ms"`  // for operators only
	// Addresses lead to the controllers. They are written from metadata.LevelRecovery on.
	Addresses []string `json:"addresses,omitzero"`
}

// Claim reserves a broker epoch for one copy of the metadata.
type Claim struct {
	Nonce   string `json:"nonce"`
	Restore bool   `json:"restore,omitempty"` // a restore took the epoch, and no broker ran with it
}

// Stop tells that a broker has stopped although it has not deregistered.
type Stop struct {
	Index uint64           `json:"index"` // of the last change of topics or owners that it saw
	Ends  map[uint64]int64 `json:"ends"`  // by stream: it acknowledged no record at or above this offset
}

// SnapshotID names a snapshot. The epoch orders first, so a superseded copy of the metadata never has the newest.
type SnapshotID struct {
	Epoch int64  `json:"epoch"`
	Index uint64 `json:"index"`
}

// walMarker gives a separate WAL store its identity.
type walMarker struct {
	ID string `json:"id"`
}

type record interface {
	Marker | Claim | Stop | walMarker | zonalMarker
}

func header(version int, body []byte) []byte {
	return fmt.Appendf(nil, recordHeader, version, crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli))+uint32(version))
}

func encode[R record](r R) []byte {
	body, _ := json.Marshal(r) // numbers and strings cannot fail
	return append(header(recordVersion, body), body...)
}

func decode[R record](raw []byte) (r R, err error) {
	line, body, _ := bytes.Cut(raw, []byte("\n"))
	var version int
	var sum uint32
	_, err = fmt.Sscanf(string(line)+"\n", recordHeader, &version, &sum)
	switch {
	case err != nil || !bytes.HasPrefix(raw, header(version, body)):
		return r, fmt.Errorf("%w: wrong header or checksum", ErrCorrupt)
	case version > recordVersion:
		return r, fmt.Errorf("record version %d: %w", version, metadata.ErrNewer)
	}
	if err := json.Unmarshal(body, &r); err != nil {
		return r, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return r, nil
}
