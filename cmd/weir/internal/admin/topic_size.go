package admin

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
)

// sizesWait bounds how long a broker that is down delays a listing.
const sizesWait = 5 * time.Second

// logSizes has the log directories of the brokers that have responded.
type logSizes kadm.DescribedAllLogDirs

// describeSizes asks each broker once, for all partitions if those are nil. An error may come with some sizes.
func describeSizes(ctx context.Context, adm *kadm.Client, partitions kadm.TopicsSet) (logSizes, error) {
	ctx, cancel := context.WithTimeout(ctx, sizesWait)
	defer cancel()
	dirs, err := adm.DescribeAllLogDirs(ctx, partitions)
	if errors.Is(err, kerr.ClusterAuthorizationFailed) {
		err = errors.New("it needs the right Describe on the cluster")
	}
	return logSizes(dirs), err
}

// ofPartition returns the bytes of one copy, or -1 if the leader has not reported it. It takes the largest replica,
// because with zone routing a client's leader may only relay the partition.
func (s logSizes) ofPartition(p kadm.PartitionDetail) int64 {
	_, reported := s[p.Leader].LookupPartition(p.Topic, p.Partition)
	if !reported {
		return -1
	}
	var size int64
	for _, dirs := range s {
		replica, _ := dirs.LookupPartition(p.Topic, p.Partition)
		size = max(size, replica.Size)
	}
	return size
}

// ofTopic returns the sum over all partitions, or -1 if the size of one is unknown.
func (s logSizes) ofTopic(t kadm.TopicDetail) (total int64) {
	for _, p := range t.Partitions {
		size := s.ofPartition(p)
		if size < 0 {
			return -1
		}
		total += size
	}
	return total
}

func formatSize(bytes int64) string {
	if bytes < 0 {
		return "-"
	}
	return cli.FormatGiB(float64(bytes) / cost.GiB)
}
