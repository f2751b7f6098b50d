package peer

import (
	"errors"
	"fmt"

	"github.com/weirmq/weir/internal/rpc"
)

// The methods. All may be large.
const (
	MethodHandOver = rpc.BulkMethod | 64 // HandOver; nothing
	MethodStateAt  = rpc.BulkMethod | 65 // StateAt; a state's bytes
	MethodReadOwed = rpc.BulkMethod | 66 // ReadOwed; Owed
	MethodReady    = rpc.BulkMethod | 67 // nothing; nothing: the broker takes partitions

	// MethodCanCommit succeeds if the broker's WAL is not stalled and, unless the request is empty, it can write to the
	// object store. docs/internals/format/peer.md has the bytes.
	MethodCanCommit = rpc.BulkMethod | 71
)

// The refusals.
const (
	CodeNotReady  = rpc.CodeFirst + iota // the broker does not serve yet, or has left: ask again, or look who does
	CodeNotHolder                        // the WAL is not this broker's: look in metadata who holds it
	CodeNotSealed                        // the range is not closed here, or not at that end
	CodeFull                             // too large to keep or send: the state is replayed, the batch read from an object
	CodeLost                             // the offset is lost, or its bytes are damaged: nobody has them
	CodeInvalid                          // the request makes no sense
)

// Limits. A larger state is not sent: the next owner replays it from a checkpoint.
const (
	EntryMax    = 16 << 20           // bytes of a state, or of one entry
	RequestMax  = EntryMax + 4<<10   // of a HandOver
	ReadMax     = 4 << 20            // bytes that a ReadOwed may ask for; its first entry may have more
	EntriesMax  = 64 << 10           // of one answer
	requestMean = 4 << 10            // of a request without a state
	answerMax   = EntryMax + ReadMax // bytes of entries in one answer, with room to spare
)

// Refuse is a refusal.
func Refuse(code rpc.Code, format string, args ...any) *rpc.Status {
	return &rpc.Status{Code: code, Text: fmt.Sprintf(format, args...)}
}

// Refused reports whether err is the other side's no with code.
func Refused(err error, code rpc.Code) bool {
	var s *rpc.Status
	return errors.As(err, &s) && s.Code == code
}

// ErrMalformed is returned for bytes that are no message, or one that breaks a limit.
var ErrMalformed = errors.New("peer: malformed message")

func malformed(what, why string) error { return fmt.Errorf("%w: %s: %s", ErrMalformed, what, why) }
