package objectwal

import (
	"errors"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/wal"
)

// Piece is an object of a log as the store has it, right or not.
type Piece struct {
	Sequence uint64
	Size     int64
}

// Pieces lists the objects that the store has of positions [from, to), which must lie in [Trimmed, Durable). One that
// is not there any more has no piece. It is for copies of what recovery could not make sense of.
func (l *Log) Pieces(sc *host.Scope, from, to wal.Position) ([]Piece, error) {
	var list []Piece
	c := l.client()
	for sequence := sequenceOf(from); Position(sequence) < to; sequence++ {
		if _, err := l.object(sequence); err != nil {
			return nil, err
		}
		if l.cfg.Zonal != nil { // ReadRaw reads only the bucket
			if err := l.cfg.Zonal.CopyToBucket(sc, sequence); err != nil {
				return nil, err
			}
		}
		info, err := c.head(sc, Key(l.id.WAL, sequence))
		if errors.Is(err, objectstore.ErrNotFound) {
			continue
		}
		if err != nil {
			return nil, err
		}
		list = append(list, Piece{sequence, info.Size})
	}
	return list, nil
}

// ReadRaw fills dst from off of the object at a sequence, and looks at no checksum. Errors: wal.ErrTrimmed, ErrClosed,
// the store's own, sc.Err().
func (l *Log) ReadRaw(sc *host.Scope, sequence uint64, off int64, dst []byte) error {
	if _, err := l.object(sequence); err != nil {
		return err
	}
	err := l.client().get(sc, Key(l.id.WAL, sequence), int(off), dst)
	if _, now := l.object(sequence); now != nil {
		return now // it may have been deleted meanwhile
	}
	return err
}
