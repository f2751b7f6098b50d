package topicconfig

import "fmt"

// maxBatchBytes is the largest batch on any broker. Storage may refuse smaller ones.
const maxBatchBytes = 100 << 20

// ExplainTooLarge tells a producer which limit its batch of size bytes exceeds.
func (c *Config) ExplainTooLarge(size int) string {
	if size > maxBatchBytes {
		return fmt.Sprintf("the record batch has %d bytes; weir stores at most %d (100 MiB) per batch, whatever %s is: "+
			"compress or split the records", size, maxBatchBytes, maxMessageBytes)
	}
	return fmt.Sprintf("the record batch has %d bytes, which exceeds the topic's %s=%d; raise that, or its default, "+
		"the broker setting message.max.bytes", size, maxMessageBytes, c.MaxBatchBytes)
}
