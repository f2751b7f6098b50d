package usage

import (
	"encoding/binary"
	"errors"
	"time"
)

const (
	// Topic is the internal topic that holds the records.
	Topic = "__usage"
	// Retention is how long a record is kept: a year, and the time to compare a month with the one a year before.
	Retention = 400 * 24 * time.Hour
	// Partitions take the months in turn. One is empty again before its next month, so a bill reads only its own months,
	// and compaction leaves finished months alone.
	Partitions = 16

	version = 1
)

// ErrFormat means that a record cannot be decoded.
var ErrFormat = errors.New("the usage record has an unknown format; use the newest release that the brokers have run")

// Counts is what one tenant has used.
type Counts struct {
	Requests, BytesIn, BytesOut, ConnectionMs, StoredByteSeconds uint64
}

// fields returns the counts in their stored order.
func (c *Counts) fields() [5]*uint64 {
	return [...]*uint64{&c.Requests, &c.BytesIn, &c.BytesOut, &c.ConnectionMs, &c.StoredByteSeconds}
}

func (c *Counts) add(more Counts) {
	c.Requests += more.Requests
	c.BytesIn += more.BytesIn
	c.BytesOut += more.BytesOut
	c.ConnectionMs += more.ConnectionMs
	c.StoredByteSeconds += more.StoredByteSeconds
}

// Hour counts the hours since 1970 in UTC.
type Hour int32

// HourOf returns the hour that contains a time.
func HourOf(t time.Time) Hour { return Hour(max(0, t.Unix()) / 3600) }

// Time returns when the hour begins.
func (h Hour) Time() time.Time { return time.Unix(int64(h)*3600, 0).UTC() }

// Month returns the first hour of the calendar month, and that of the next month.
func (h Hour) Month() (from, to Hour) {
	t := h.Time()
	first := time.Date(t.Year(), t.Month(), 1, 0, 0, 0, 0, time.UTC)
	return HourOf(first), HourOf(first.AddDate(0, 1, 0))
}

// Partition returns the partition of Topic that holds the hour.
func (h Hour) Partition() int32 {
	t := h.Time()
	return int32((12*t.Year() + int(t.Month()) - 1) % Partitions)
}

// Writer is one broker epoch.
type Writer struct {
	Broker int32
	Epoch  int64
}

// Key names a page of a sheet. A writer starts a new sheet whenever its hour changes, so a clock that returns to an
// earlier hour overwrites nothing.
type Key struct {
	Writer
	Sheet uint32
	Hour  Hour
	Page  uint32
}

func (k Key) encode() []byte {
	key, _ := binary.Append([]byte{version}, binary.BigEndian, k) // every field has a fixed size
	return key
}

// ParseKey decodes the key of a record.
func ParseKey(key []byte) (k Key, _ error) {
	if len(key) != 1+binary.Size(k) || key[0] != version {
		return k, ErrFormat
	}
	_, err := binary.Decode(key[1:], binary.BigEndian, &k)
	return k, err
}

func appendLine(value []byte, tenant string, c Counts) []byte {
	value = append(binary.AppendUvarint(value, uint64(len(tenant))), tenant...)
	for _, n := range c.fields() {
		value = binary.AppendUvarint(value, *n)
	}
	return value
}

// cutLine decodes the first line of a page.
func cutLine(value []byte) (tenant []byte, c Counts, rest []byte, _ error) {
	length, size := binary.Uvarint(value)
	if size <= 0 || length > uint64(len(value)-size) {
		return nil, c, nil, ErrFormat
	}
	tenant, rest = value[size:][:length], value[size:][length:]
	for _, n := range c.fields() {
		*n, size = binary.Uvarint(rest)
		if size <= 0 {
			return nil, c, nil, ErrFormat
		}
		rest = rest[size:]
	}
	return tenant, c, rest, nil
}
