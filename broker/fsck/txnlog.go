package fsck

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
)

// The transaction log, as docs/internals/format/transaction-log.md draws it.
const (
	txnTopic          = "__transaction_state"
	txnSnapshot       = "wTXS\x01"
	txnRecordFixed    = 57 // the bytes before the transactional id
	txnPartitionBytes = 20
	txnPartitionsMax  = 65536
	txnPipelined      = 2 // the version of a record whose transactional id keeps its previous transaction

	txnOngoing       = 1
	txnPrepareCommit = 2
	txnPrepareAbort  = 3
	txnDead          = 6 // the highest status, which removes the transactional id
)

// decodeTxnRecord checks the record that p begins with, and returns its transactional id and its size. A record has the
// magic at byte 0, the version at 1, the status at 2, the length of the id at 3 and the number of partitions at 5. The
// id, the partitions and a CRC follow the fixed part.
func decodeTxnRecord(p []byte) (id []byte, size int, err error) {
	if len(p) < txnRecordFixed || p[0] != 'T' || !isTxnVersionOf(p[1], p[2]) {
		return nil, 0, errors.New("invalid transaction record header")
	}
	idEnd, partitions := txnRecordFixed+int(binary.BigEndian.Uint16(p[3:])), binary.BigEndian.Uint32(p[5:])
	end := idEnd + txnPartitionBytes*int(min(partitions, txnPartitionsMax))
	if partitions > txnPartitionsMax || end+4 > len(p) {
		return nil, 0, fmt.Errorf("a transaction record with %d partitions in %d bytes", partitions, len(p))
	}
	if crc(p[:end]) != binary.BigEndian.Uint32(p[end:]) {
		return nil, 0, errors.New("transaction record checksum mismatch")
	}
	return p[txnRecordFixed:idEnd], end + 4, nil
}

func isTxnVersionOf(version, status byte) bool {
	isOpen := status >= txnOngoing && status <= txnPrepareAbort
	return version == 1 && status <= txnDead || version == txnPipelined && isOpen
}

// decodeTxnEntry checks an entry of the transaction log, which holds one record.
func decodeTxnEntry(p []byte) (uint32, error) {
	_, size, err := decodeTxnRecord(p)
	if err == nil && size != len(p) {
		err = fmt.Errorf("%d bytes follow the transaction record", len(p)-size)
	}
	return 1, err
}

// decodeTxnState checks a snapshot and returns how many transactional ids it has.
func decodeTxnState(p []byte) (ids int, err error) {
	p, ok := bytes.CutPrefix(p, []byte(txnSnapshot))
	if !ok || len(p) < 4 {
		return 0, errors.New("invalid transaction snapshot header")
	}
	count := binary.BigEndian.Uint32(p)
	var last []byte
	records, mayBeKept := 0, false // the last record is an id's first, and a decision
	for p = p[4:]; len(p) > 0; records++ {
		id, size, err := decodeTxnRecord(p)
		if err != nil {
			return ids, fmt.Errorf("record %d: %w", records, err)
		}
		keepsLast := mayBeKept && p[1] == txnPipelined && bytes.Equal(last, id)
		if !keepsLast && bytes.Compare(last, id) >= 0 || p[2] == txnDead {
			return ids, fmt.Errorf("transactional id %.100q is out of order or expired", id)
		}
		if !keepsLast {
			ids++
		}
		mayBeKept = !keepsLast && (p[2] == txnPrepareCommit || p[2] == txnPrepareAbort)
		last, p = id, p[size:]
	}
	if uint32(records) != count {
		return ids, fmt.Errorf("it has %d records, its header says %d", records, count)
	}
	return ids, nil
}
