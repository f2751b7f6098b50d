package check

// KeyedHistory is what the clients of one compacted topic did. Consumers read at read_committed. Times and durations
// are nanoseconds.
type KeyedHistory struct {
	DeleteRetention int64 `json:"delete_retention"`    // delete.retention.ms
	MinLag          int64 `json:"min_lag,omitempty"`   // min.compaction.lag.ms
	Retention       int64 `json:"retention,omitempty"` // retention.ms if cleanup.policy includes delete; 0: unlimited
	// ReadTime is how long retention must keep a transaction after its commit.
	ReadTime int64 `json:"read_time,omitempty"`
	// Disabled are the periods, in order, during which cleanup.policy certainly lacked compact.
	Disabled []Span `json:"disabled,omitempty"`

	Writes    []KeyedWrite    `json:"writes"`
	Reads     []KeyedRead     `json:"reads"`
	Deletions []KeyedDeletion `json:"deletions,omitempty"`
}

// KeyedWrite is one batch that the log holds at most once. It may be the only batch of a transaction.
type KeyedWrite struct {
	Partition
	Records   []KeyedRecord `json:"records"`
	Offset    int64         `json:"offset"`    // -1 if the produce was not acknowledged
	Timestamp int64         `json:"timestamp"` // of its records, on the history's clock

	// Outcome and Call are those of the produce, or of the commit if the batch is transactional. A transaction that
	// was never asked to commit has Failed.
	Outcome Outcome `json:"outcome"`
	Call    int64   `json:"call"`

	Transactional bool `json:"transactional,omitempty"`
}

// KeyedRecord is one record of a KeyedWrite. A tombstone carries its Value in a header.
type KeyedRecord struct {
	Key       string `json:"key"`
	Value     Value  `json:"value"`
	Tombstone bool   `json:"tombstone,omitempty"`
}

// KeyedRead is a fetch that moved its consumer from From to To and delivered Records.
type KeyedRead struct {
	Partition
	Call     int64    `json:"call"`
	Return   int64    `json:"return"`
	From     int64    `json:"from"`
	To       int64    `json:"to"`
	Records  []Record `json:"records,omitempty"`
	LogStart int64    `json:"log_start,omitempty"`

	// ClockError is the most by which the brokers' wall clocks have differed so far, from each other or from the
	// history's clock.
	ClockError int64 `json:"clock_error,omitempty"`
	// Final marks the fetches of a consumer that read the whole partition after writes and faults had ended, and Last
	// the one of them that reached the high watermark.
	Final bool `json:"final,omitempty"`
	Last  bool `json:"last,omitempty"`
}

// KeyedDeletion is a DeleteRecords request that the topic's policy permits, whatever its outcome.
type KeyedDeletion struct {
	Partition
	Call   int64 `json:"call"`
	Offset int64 `json:"offset"`
}
