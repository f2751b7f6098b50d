package check

// ShareHistory is what producers and the members of share groups (KIP-932) did on one topic.
//
// Times are nanoseconds on a clock that all clients share. A Call may be recorded too early and a Return too late,
// which only weakens the checks. A client library that hides its requests needs only Groups, Writes, Deliveries and
// Acks, without their optional fields.
type ShareHistory struct {
	Groups      []ShareGroup      `json:"groups"`
	Writes      []ShareWrite      `json:"writes,omitempty"`
	Deliveries  []ShareDelivery   `json:"deliveries,omitempty"`
	Acks        []ShareAck        `json:"acks,omitempty"`
	LostFetches []ShareLostFetch  `json:"lost_fetches,omitempty"`
	Offsets     []ShareOffsetRead `json:"offsets,omitempty"`
	Trims       []ShareTrim       `json:"trims,omitempty"`
	// Added has, by partition index, the time of the first request that may have added the partition to the topic.
	Added map[int32]int64 `json:"added,omitempty"`

	// Complete declares that every fetch is in Deliveries or LostFetches, that a member sends one request at a time and
	// never retries one, and that its id is not used again after a request without a response. Only then is it known
	// which delivery an acknowledgement ended.
	Complete bool `json:"complete,omitempty"`
}

// ShareGroup is the settings of a group. A group whose offsets were reset or deleted continues under a new Name.
type ShareGroup struct {
	Name          string `json:"name"`
	DeliveryLimit int16  `json:"delivery_limit"`           // share.delivery.count.limit
	ReadCommitted bool   `json:"read_committed,omitempty"` // share.isolation.level
	// Latest says that share.auto.offset.reset is latest. Otherwise the group owes every record from Starts on.
	Latest bool `json:"latest,omitempty"`
	// Drained says that members went on accepting records after the faults, until none was left.
	Drained bool `json:"drained,omitempty"`

	// The rest is optional.
	Began   int64           `json:"began,omitempty"`    // no member fetched before this time
	Starts  map[int32]int64 `json:"starts,omitempty"`   // the offsets that it was reset to, by partition index
	LockMax int64           `json:"lock_max,omitempty"` // no lock lasts longer unless it is renewed
	// No member had subscribed before Joining, and one had by Joined.
	Joining int64 `json:"joining,omitempty"`
	Joined  int64 `json:"joined,omitempty"`
}

// ShareWrite is one produced batch, which the log holds at most once.
type ShareWrite struct {
	Partition
	Call   int64   `json:"call"`
	Return int64   `json:"return"`
	Offset int64   `json:"offset"` // of the first value; -1 if it was not acknowledged
	Values []Value `json:"values"`

	// Commit is empty outside a transaction, and Failed if no commit was requested.
	Commit     Outcome `json:"commit,omitempty"`
	CommitCall int64   `json:"commit_call,omitempty"`
}

// ShareDelivery is one record that a member acquired.
type ShareDelivery struct {
	Group  string `json:"group"`
	Member string `json:"member"`
	Partition
	Offset int64 `json:"offset"`
	Value  Value `json:"value"` // zero if the response lacked the record
	Count  int16 `json:"count"` // the delivery count; 1 the first time
	// Call is not after the fetch was sent. For a client that prefetches, that is long before the poll: use the time at
	// which the member started, or at which a hook saw the request.
	Call   int64 `json:"call"`
	Return int64 `json:"return"`

	// HeldUntil is optional: a time up to which the member had the lock, if LeaderEpoch lasted that long.
	HeldUntil   int64 `json:"held_until,omitempty"`
	LeaderEpoch int32 `json:"leader_epoch,omitempty"` // of the broker that responded; required with any HeldUntil
}

// ShareAckType is what a member does with a record.
type ShareAckType string

// The acknowledgement types. They are stored in histories.
const (
	ShareAccept  ShareAckType = "accept"
	ShareRelease ShareAckType = "release"
	ShareReject  ShareAckType = "reject"
	ShareRenew   ShareAckType = "renew"
)

// ShareAck is the acknowledgement of one record. Those that a client library sends by itself belong here too.
type ShareAck struct {
	Group  string `json:"group"`
	Member string `json:"member"`
	Partition
	Offset int64        `json:"offset"`
	Type   ShareAckType `json:"type"`
	// Outcome is Failed only if no attempt can have taken effect. If in doubt, it is Unknown.
	Outcome Outcome `json:"outcome"`
	Call    int64   `json:"call"`
	Return  int64   `json:"return"` // ignored if Outcome is Unknown
}

// ShareLostFetch is a fetch that may have acquired records that no member saw, and so used up one delivery of each. A
// client that cannot see its requests adds one for each member whenever it may have lost a connection or was closed.
type ShareLostFetch struct {
	Group string `json:"group"`
	Call  int64  `json:"call"`
	Until int64  `json:"until"` // it acquired nothing after this time; NoReturn if that is not known
}

// ShareOffsetRead is one partition of a successful DescribeShareGroupOffsets.
type ShareOffsetRead struct {
	Group string `json:"group"`
	Partition
	Call   int64 `json:"call"`
	Return int64 `json:"return"`
	Start  int64 `json:"start"` // -1: the group has no state
	Lag    int64 `json:"lag"`   // -1: not known
}

// ShareTrim is a DeleteRecords request, whatever its outcome.
type ShareTrim struct {
	Partition
	Call   int64 `json:"call"`
	Offset int64 `json:"offset"`
}
