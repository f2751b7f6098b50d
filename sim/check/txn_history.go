package check

// TxnHistory is what transactional producers and read_committed consumers did. Its partitions are separate from those
// of History.Ops and hold only the records of its transactions.
type TxnHistory struct {
	Txns    []Txn           `json:"txns"`
	Reads   []CommittedRead `json:"reads,omitempty"`
	Offsets []OffsetRead    `json:"offsets,omitempty"`
	Logs    []TxnLog        `json:"logs"`
}

// Txn is one transaction as its producer saw it. A producer commits only after all its writes were acknowledged.
type Txn struct {
	ID            string     `json:"id"` // the transactional id
	ProducerID    int64      `json:"producer_id"`
	ProducerEpoch int16      `json:"producer_epoch"`
	Writes        []TxnWrite `json:"writes,omitempty"`
	Input         *TxnInput  `json:"input,omitempty"`
	Client        int32      `json:"client,omitempty"` // runs one transaction at a time; 0: unknown

	// Commit is the outcome of the commit request. It is empty if none was sent.
	Commit       Outcome `json:"commit,omitempty"`
	CommitCall   int64   `json:"commit_call,omitempty"`
	CommitReturn int64   `json:"commit_return,omitempty"`
	// Fenced says that a newer producer with the same ID had been initialized before CommitCall.
	Fenced bool `json:"fenced,omitempty"`
}

// TxnWrite is one batch of a transaction.
type TxnWrite struct {
	Partition
	Offset int64    `json:"offset"` // -1 if it was not acknowledged
	Values []Value  `json:"values"`
	Keys   []string `json:"keys,omitempty"` // one per value on a compacted partition, and otherwise none
	// Call and Return are optional. Without them, the write takes no part in the search for cycles.
	Call   int64 `json:"call,omitempty"`
	Return int64 `json:"return,omitempty"`
}

// GroupPartition names one committed offset.
type GroupPartition struct {
	Group string `json:"group"`
	Partition
}

// TxnInput is what a consume-transform-produce transaction consumed. From is the group's stable offset, read after
// the producer was initialized. The transaction commits To. Only one transactional id commits a GroupPartition.
type TxnInput struct {
	GroupPartition
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

// CommittedRead is a successful Fetch or ListOffsets at the read_committed isolation level.
type CommittedRead struct {
	Partition
	Call   int64 `json:"call"`
	Return int64 `json:"return"`
	// A fetch moved its consumer from From to To and delivered Records. ListOffsets has none of the three.
	From          int64    `json:"from,omitempty"`
	To            int64    `json:"to,omitempty"`
	Records       []Record `json:"records,omitempty"`
	LastStable    int64    `json:"last_stable"`
	HighWatermark int64    `json:"high_watermark"` // NoMark for ListOffsets
	// Txn is one more than the index in Txns of the transaction that this read is a part of; 0: none.
	Txn int64 `json:"txn,omitempty"`
}

// OffsetRead is a successful OffsetFetch.
type OffsetRead struct {
	GroupPartition
	Call   int64 `json:"call"`
	Return int64 `json:"return"`
	Stable bool  `json:"stable,omitempty"` // the request required stable offsets
	Offset int64 `json:"offset"`           // -1: none
	Txn    int   `json:"txn"`              // index in Txns, from the offset's metadata; -1: none
}

// TxnLog is a partition as a read_committed consumer read it after faults had ended and transactions had timed out.
type TxnLog struct {
	Partition
	Start         int64       `json:"start,omitempty"`   // the log start offset
	Deleted       int64       `json:"deleted,omitempty"` // the highest offset that a DeleteRecords request named
	Compacted     bool        `json:"compacted,omitempty"`
	Records       []Record    `json:"records,omitempty"`
	Markers       []TxnMarker `json:"markers,omitempty"` // ascending
	LastStable    int64       `json:"last_stable"`
	HighWatermark int64       `json:"high_watermark"`
}

// TxnMarker is a commit or abort marker in a log.
type TxnMarker struct {
	Offset     int64 `json:"offset"`
	ProducerID int64 `json:"producer_id"`
}
