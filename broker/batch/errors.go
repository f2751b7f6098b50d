package batch

import "errors"

// What a check can find wrong. Errors wrap exactly one of these; the broker maps them to Kafka's codes.
var (
	// ErrNotOneBatch: the field holds no batch, or more than one.
	ErrNotOneBatch = errors.New("want exactly one record batch")
	// ErrTruncated: the bytes end before the batch does, or its length field is impossible.
	ErrTruncated = errors.New("record batch is truncated")
	// ErrMagic: a message set of format 0 or 1, or a format of the future.
	ErrMagic = errors.New("record batch format is not version 2")
	// ErrTooLarge: the batch with its header is larger than the limit given.
	ErrTooLarge = errors.New("record batch is too large")
	// ErrCRC: the CRC-32C does not match the bytes.
	ErrCRC = errors.New("record batch CRC mismatch")
	// ErrCount: record count and last offset delta contradict each other, or there are no records.
	ErrCount = errors.New("record count does not match the offsets")
	// ErrControl: a client sent a control batch.
	ErrControl = errors.New("control batch from a client")
	// ErrTimestampType: a client claims log append time, which only the broker sets.
	ErrTimestampType = errors.New("log append time set by a client")
	// ErrProducer: producer id, epoch and sequence contradict each other.
	ErrProducer = errors.New("producer id, epoch or sequence is invalid")
	// ErrCodec: a codec that does not exist, or that this request version must not use.
	ErrCodec = errors.New("unsupported compression codec")
	// ErrPayload: the records do not unpack or parse.
	ErrPayload = errors.New("records are malformed")
	// ErrUnpacked: the records unpack to more bytes than the limit given.
	ErrUnpacked = errors.New("decompressed records are too large")
	// ErrWindow: a zstd window or a snappy block is larger than the Scanner's window.
	ErrWindow = errors.New("compression window or block is too large")
)
