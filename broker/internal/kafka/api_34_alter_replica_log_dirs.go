package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/host"
)

// AlterReplicaLogDirs (key 34), v1–2.
//
// Behavior: that of a Kafka broker whose only log directory is logDir. Any other is LOG_DIR_NOT_FOUND. A partition
// without a replica here is REPLICA_NOT_AVAILABLE, which the reassignment tool retries until the move ends.
func handleAlterReplicaLogDirs(s *Server, _ *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.AlterReplicaLogDirsRequest)
	resp := req.ResponseKind().(*kmsg.AlterReplicaLogDirsResponse)
	sets := replicaSetsFor(s, c, s.brokersFor(c))
	for _, dir := range req.Dirs {
		for _, rt := range dir.Topics {
			out := kmsg.AlterReplicaLogDirsResponseTopic{Topic: rt.Topic}
			t := s.Topics.Live(rt.Topic)
			for _, n := range rt.Partitions {
				code := codeNone
				switch {
				case dir.Dir != logDir:
					code = codeLogDirNotFound
				case t == nil || !t.Has(n):
					code = codeUnknownTopicOrPartition
				case !sets.includes(t, n, addressedID(s, c)):
					code = codeReplicaNotAvailable
				}
				out.Partitions = append(out.Partitions,
					kmsg.AlterReplicaLogDirsResponseTopicPartition{Partition: n, ErrorCode: int16(code)})
			}
			resp.Topics = append(resp.Topics, out)
		}
	}
	return encode(c, resp), nil
}
