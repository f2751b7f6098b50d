package check

import "slices"

// churnFalsifications covers what short-lived producers and added partitions rely on in History.Ops.
func churnFalsifications() []Falsification {
	return []Falsification{
		{"a producer id is handed out twice", ReusedProducerID, repeatProducerID},
		{"an added partition loses a record", Lost, truncateAddedPartition},
		{"a topic loses its added partitions", StaleMetadata, shrinkTopic},
	}
}

func repeatProducerID(h *History) bool {
	i := slices.IndexFunc(h.Ops, func(op Op) bool { return op.Kind == InitProducer && op.Outcome == OK })
	if i >= 0 {
		h.Ops = append(h.Ops, h.Ops[i])
	}
	return i >= 0
}

// lastGrowth returns the last acknowledged CreatePartitions of a topic whose new partitions were read back.
func lastGrowth(h *History) (*Log, Op) {
	for _, op := range slices.Backward(h.Ops) {
		if op.Kind != CreatePartitions || op.Outcome != OK {
			continue
		}
		last := Partition{op.Topic, op.Partitions - 1}
		if i := slices.IndexFunc(h.Logs, func(l Log) bool { return l.Partition == last }); i >= 0 {
			return &h.Logs[i], op
		}
	}
	return nil, Op{}
}

func truncateAddedPartition(h *History) bool {
	log, _ := lastGrowth(h)
	if log == nil || len(log.Values) == 0 {
		return false
	}
	log.Values = nil
	return true
}

func shrinkTopic(h *History) bool {
	log, grown := lastGrowth(h)
	if log != nil {
		h.Ops = append(h.Ops, Op{Kind: DescribeTopic, Outcome: OK, Call: grown.Return + 1, Return: grown.Return + 1,
			Partition: grown.Partition, Partitions: grown.Partitions - 1})
	}
	return log != nil
}
