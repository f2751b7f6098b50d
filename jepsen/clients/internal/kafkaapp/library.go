package kafkaapp

import (
	"encoding/binary"
	"log"
)

// HeaderSize is the size of the sequence number with which each value begins.
const HeaderSize = 4

// Record is a record to send. Sequence counts the records of its partition from 0.
type Record struct{ Partition, Sequence, Size int }

func (r Record) value() []byte {
	value := make([]byte, r.Size)
	binary.BigEndian.PutUint32(value, uint32(r.Sequence))
	return value
}

// Stored is a record that was read from a partition.
type Stored struct {
	Partition, Sequence int
	Offset              int64
}

// Decode reads a record's value. One that is too short gets the sequence number -1.
func Decode(partition int32, offset int64, value []byte) Stored {
	stored := Stored{Partition: int(partition), Sequence: -1, Offset: offset}
	if len(value) >= HeaderSize {
		stored.Sequence = int(binary.BigEndian.Uint32(value))
	}
	return stored
}

// Mode lists the departures from a library's defaults. Only Java, librdkafka and franz-go take one.
type Mode struct {
	NoAcks           bool
	NoIdempotence    bool
	Transactional    bool // the producer is idempotent, and consumers read only committed records
	ConsumerProtocol bool // group.protocol=consumer
}

// Config describes one producer or one group member.
type Config struct {
	Mode
	Bootstrap       []string
	ClientID, Topic string
	TransactionalID string
	Group           string
	Settings        map[string]string // by the library's own names
	Log             *log.Logger
	Debug           bool
}

// Send hands records to a producer in order, and blocks while its buffer is full. A transactional producer sends them
// as one transaction, and returns after its end.
type Send func([]Record)

// Outcome is told once for each record whether it was acknowledged. In a transaction, the commit decides that.
type Outcome func(Record, error)

func (report Outcome) all(records []Record, err error) {
	for _, record := range records {
		report(record, err)
	}
}

// Library starts clients. The callbacks may be called from any goroutine.
type Library interface {
	Produce(Config, Outcome) (Send, error)
	Consume(Config, func(Stored)) error
}
