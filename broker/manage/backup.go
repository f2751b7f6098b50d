package manage

import (
	"time"
	"uuid"
)

const (
	// BackupStepTimeout bounds one step of a backup, which may upload a WAL and store a snapshot of the metadata.
	BackupStepTimeout = 2 * time.Minute
	// BackupHoldTimeout is how long a hold lasts without another HoldForBackup.
	BackupHoldTimeout = 10 * time.Minute
)

// IsBackupStep reports whether the operation is a step of a backup.
func (op Op) IsBackupStep() bool {
	return op == HoldForBackup || op == CutForBackup || op == FlushForBackup || op == EndBackup
}

// BackupStep is the result of a step of a backup.
type BackupStep struct {
	Cluster uuid.UUID `json:"cluster"`
	// Snapshot is the key at which a cut or a flush has stored the metadata, in the cluster's object store.
	Snapshot string `json:"snapshot,omitempty"`
	// Ends are where a cut ends the open ranges that have records pending upload.
	Ends []RangeEnd `json:"ends,omitempty"`
}

// RangeEnd is the offset after the last record of one leader epoch of a stream.
type RangeEnd struct {
	Stream uint64 `json:"stream"`
	Epoch  int32  `json:"epoch"`
	End    int64  `json:"end"`
}
