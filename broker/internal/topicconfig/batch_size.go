package topicconfig

import "fmt"

// ExplainTooLarge tells a producer which limit its batch of size bytes exceeds.
func (c *Config) ExplainTooLarge(size int) string {
	if size > batchBytesLimit {
		return fmt.Sprintf("the record batch has %d bytes; weir stores at most %d (15 MiB) per batch, whatever %s is: "+
			"compress or split the records", size, batchBytesLimit, maxMessageBytes)
	}
	return fmt.Sprintf("the record batch has %d bytes, which exceeds the topic's %s=%d",
		size, maxMessageBytes, c.MaxBatchBytes)
}
