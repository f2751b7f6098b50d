package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
)

// logDir names the one log directory of every broker. It stands for the WAL and the object store, and is no real path.
const logDir = "/weir"

// DescribeLogDirs (key 35), v1–5.
//
// Behavior: the partitions that list this broker as a replica, among those asked for or, with null, all. Only the
// leader reports a size.
//
// Version notes: v4 total and usable bytes, which are unknown (-1) for an object store; v5 cordoned, while draining.
func handleDescribeLogDirs(s *Server, _ *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.DescribeLogDirsRequest)
	resp := req.ResponseKind().(*kmsg.DescribeLogDirsResponse)
	asked := map[partitionRef]bool{}
	for _, rt := range req.Topics {
		for _, n := range rt.Partitions {
			asked[partitionRef{rt.Topic, n}] = true
		}
	}
	dir := kmsg.NewDescribeLogDirsResponseDir()
	dir.Dir = logDir
	s.Member.Meta.Read(func(state *metadata.State) {
		self, _ := state.Broker(s.Member.NodeID)
		dir.IsCordoned = self.Draining
	})
	sets := replicaSetsFor(s, c, s.brokersFor(c))
	topics := s.Topics.All()
	if err := c.reserve(topicsBytes(topics...)); err != nil {
		return reply{}, err
	}
	for _, t := range topics {
		out := kmsg.DescribeLogDirsResponseDirTopic{Topic: t.Name}
		for n := range int32(len(t.Partitions)) {
			if (req.Topics == nil || asked[partitionRef{t.Name, n}]) && sets.includes(t, n, addressedID(s, c)) {
				out.Partitions = append(out.Partitions,
					kmsg.DescribeLogDirsResponseDirTopicPartition{Partition: n, Size: t.Partitions[n].Replica.Size()})
			}
		}
		if len(out.Partitions) > 0 && !t.Deleting {
			dir.Topics = append(dir.Topics, out)
		}
	}
	resp.Dirs = append(resp.Dirs, dir)
	return encode(c, resp), nil
}
