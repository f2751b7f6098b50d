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
	txnPartitionsMax  = 32768
	txnDead           = 6 // the highest status, which removes the transactional id
)

// decodeTxnRecord checks the record that p begins with, and returns its transactional id and its size. A record has the
// magic at byte 0, the version at 1, the status at 2, the length of the id at 3 and the number of partitions at 5. The
// id, the partitions and a CRC follow the fixed part.
func decodeTxnRecord(p []byte) (id []byte, size int, err error) {
	if len(p) < txnRecordFixed || p[0] != 'T' || p[1] != 1 || p[2] > txnDead {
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
	for p = p[4:]; len(p) > 0; ids++ {
		id, size, err := decodeTxnRecord(p)
		if err != nil {
			return ids, fmt.Errorf("record %d: %w", ids, err)
		}
		if bytes.Compare(last, id) >= 0 || p[2] == txnDead {
			return ids, fmt.Errorf("transactional id %.100q is out of order or expired", id)
		}
		last, p = id, p[size:]
	}
	if uint32(ids) != count {
		return ids, fmt.Errorf("it has %d transactional ids, its header says %d", ids, count)
	}
	return ids, nil
}
