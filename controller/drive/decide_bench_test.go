package drive_test

import (
	"testing"
	"time"

	"github.com/weirmq/weir/controller/drive"
	"github.com/weirmq/weir/controller/metadata"
)

// BenchmarkDecide measures one tick, including the scan for pending uploads, with 10,000 partitions on three brokers.
func BenchmarkDecide(b *testing.B) {
	r := newRig(b, drive.Config{})
	for id := range int32(3) {
		r.broker(id+1, "")
	}
	owners := make([]int32, metadata.MaxPartitions)
	for i := range owners {
		owners[i] = int32(i%3 + 1)
	}
	r.topic("t", owners...)
	for b.Loop() {
		r.now = r.now.Add(time.Second)
		r.d.Decide(r.now, r.s)
	}
}
