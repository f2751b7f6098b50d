package objectwal

import (
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/invariant"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/wal"
)

// ReadAt fills dst with the first len(dst) bytes of the extent at: from its slab if that still holds them, else from
// the store, each block checked against its checksum. Errors: wal.ErrTrimmed, ErrClosed, a DamageError, the store's
// own if no retry helps, sc.Err(). It works on a dead log too: what was acknowledged can still be read.
func (l *Log) ReadAt(sc *host.Scope, at wal.Extent, dst []byte) error {
	if !invariant.Holds(len(dst) <= int(at.Len), invariant.Contract) {
		invariant.Fail(invariant.Contract, "read of %d bytes from an extent of %d", len(dst), at.Len)
	}
	if at.CopyTo(dst) {
		return nil
	}
	if p := l.recall(sc, sequenceOf(at.Frame)); p != nil {
		copy(dst, p[at.FrameOff:])
		return nil
	}
	return l.readRange(sc, sequenceOf(at.Frame), int(at.FrameOff), dst)
}

// readRange fills dst from off of the object of a sequence, with verified bytes from the store.
func (l *Log) readRange(sc *host.Scope, sequence uint64, off int, dst []byte) error {
	if found, err := l.readZonal(sc, sequence, off, dst); found || err != nil {
		return err
	}
	c := l.client()
	c.reads = &l.reads
	return c.inPieces(sc, off, dst, func(sc *host.Scope, off int, dst []byte) error {
		return l.readPiece(sc, c, sequence, off, dst)
	})
}

// readPiece fills dst with what is at off in the object of a sequence, reading whole blocks.
func (l *Log) readPiece(sc *host.Scope, c *client, sequence uint64, off int, dst []byte) error {
	first := off / wal.BlockSize
	last := (off + len(dst) - 1) / wal.BlockSize
	for n := 1; ; n++ {
		o, err := l.object(sequence)
		if err != nil {
			return err
		}
		if last >= len(o.sums) {
			return c.damageError(sequence, off, "no data remains of the object")
		}
		from, _ := block(first, int(o.place))
		_, to := block(last, int(o.place))
		buf, aligned := dst, to-from == len(dst)
		if !aligned {
			buf = make([]byte, to-from)
		}
		err = c.get(sc, Key(l.id.WAL, sequence), from, buf)
		gone := errors.Is(err, objectstore.ErrNotFound) || errors.Is(err, objectstore.ErrRange)
		if err != nil && !gone {
			return err
		}
		bad := -1
		for i := first; err == nil && i <= last && bad < 0; i++ {
			a, b := block(i, int(o.place))
			if crc32.Checksum(buf[a-from:b-from], castagnoli) != o.sums[i] {
				bad = a
			}
		}
		switch {
		case err == nil && bad < 0:
			if !aligned {
				copy(dst, buf[off-from:])
			}
			return nil
		case n < readTries:
			if err := c.h.Sleep(sc, firstPause); err != nil {
				return err
			}
		case gone:
			return l.lost(c, sequence, off, "the object is missing or truncated")
		default:
			return l.lost(c, sequence, bad, "block does not match its checksum")
		}
	}
}

// object returns what the log keeps of an object that is durable and not trimmed.
func (l *Log) object(sequence uint64) (object, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.closing:
		return object{}, wal.ErrClosed
	case sequence < l.trim:
		return object{}, wal.ErrTrimmed
	case sequence >= l.durable:
		return object{}, fmt.Errorf("objectwal: read of sequence %d of %s, but only those below %d are durable", sequence,
			l.id.WAL, l.durable)
	}
	return l.objects[sequence-l.trim], nil
}

// lost says why bytes of an object are not what they were: it may have been trimmed meanwhile.
func (l *Log) lost(c *client, sequence uint64, off int, why string) error {
	if _, err := l.object(sequence); err != nil {
		return err
	}
	return c.damageError(sequence, off, why)
}

// CheckFence asks the store now, outside of a commit, whether there is a tombstone: at each sequence that is in flight
// and at the next one. If there is, the log ends as it would at its next commit. It is for answers that need no append
// and yet must not come from who was replaced; it costs one concurrent request for each of those keys.
func (l *Log) CheckFence(sc *host.Scope) error {
	from, to, err := l.gaps()
	c := l.hedgedClient()
	if err == nil {
		keys := int(to-from) + 1
		err = fanout.Each(sc, l.h, keys, keys, func(sc *host.Scope, i int) error {
			return c.free(sc, from+uint64(i), l.id)
		})
	}
	if errors.Is(err, wal.ErrFenced) {
		l.giveUp(err)
	}
	return err
}

// free finds out that a sequence has no tombstone. Bytes that make no sense may be one. The one that own put when it
// was closed tells of nobody else.
func (c *client) free(sc *host.Scope, sequence uint64, own wal.Identity) error {
	for n := 1; ; n++ {
		h, err := c.header(sc, sequence)
		switch {
		//guard:admit tombstone
		case errors.Is(err, objectstore.ErrNotFound), err == nil && !h.tombstone():
			return nil
		//guard:admit BrokerEpoch Generation
		case err == nil && h.epoch == own.BrokerEpoch && h.generation == own.Generation:
			return wal.ErrClosed
		case err == nil:
			return fmt.Errorf("%w: %s has a tombstone of broker %d, epoch %d", wal.ErrFenced, Key(c.log, sequence),
				h.broker, h.epoch)
		case sc.Err() != nil:
			return sc.Err()
		case n == readTries || errors.Is(err, objectstore.ErrTerminal):
			return fmt.Errorf("objectwal: look for a tombstone at %s: %w", Key(c.log, sequence), err)
		}
		if err := c.h.Sleep(sc, firstPause); err != nil {
			return err
		}
	}
}

// gaps returns the sequences from..to at which a tombstone may be that the log has not met.
func (l *Log) gaps() (from, to uint64, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	to = l.durable
	if n := len(l.flight); n > 0 {
		to = l.flight[n-1].sequence + 1
	}
	return l.durable, to, l.err
}

// giveUp has the commit task end the log.
func (l *Log) giveUp(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.failure == nil {
		l.failure = err
	}
	l.poke(l.commitP)
}
