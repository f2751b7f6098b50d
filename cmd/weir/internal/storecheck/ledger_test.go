package storecheck

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestTheLedgerFindsEveryKindOfWrongLog(t *testing.T) {
	type log = []*kgo.Record
	for name, damage := range map[string]func(log) log{
		"intact":     nil,
		"lost tail":  func(l log) log { return l[:2] },
		"duplicate":  func(l log) log { return slices.Insert(l, 1, l[1]) },
		"reordered":  func(l log) log { return log{{Value: l[1].Value}, {Offset: 1, Value: l[0].Value}, l[2]} },
		"renumbered": func(l log) log { return append(l[:2], &kgo.Record{Offset: 3, Value: l[2].Value}) },
		"foreign":    func(l log) log { return append(l[:2], &kgo.Record{Offset: 2, Value: valueOf(0, 2)}) },
	} {
		var sent ledger
		var logs [partitions]log
		for range 3 {
			round := sent.beginRound()
			for partition := range int32(partitions) {
				record := &kgo.Record{Partition: partition, Offset: int64(round), Value: valueOf(partition, round)}
				sent.acknowledge(record, nil)
				logs[partition] = append(logs[partition], record)
			}
		}
		if damage == nil {
			require.NoError(t, sent.compare(logs))
			continue
		}
		logs[partitions-1] = damage(logs[partitions-1])
		require.ErrorIs(t, sent.compare(logs), errWrongRecords, name)
	}
}
