package fsck

import (
	"strconv"
	"time"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// producerExpiration returns producer.id.expiration.ms as the metadata has it.
func producerExpiration(s *metadata.State) time.Duration {
	for _, source := range [][2]string{
		{metadata.DynamicSettings, "producer.id.expiration.ms"}, {metadata.ClusterSettings, "producer-id-expiration"},
	} {
		for _, c := range s.Entities().Get(metadatapb.EntityKind_ENTITY_KIND_CLUSTER, source[0]) {
			if ms, err := strconv.ParseInt(c.Value, 10, 32); c.Key == source[1] && err == nil {
				return time.Duration(ms) * time.Millisecond
			}
		}
	}
	return 24 * time.Hour
}

// judgeRepeats reports the batches that break their producer's order, unless the producer had expired. A checkpoint
// records an expiry, but a crash before the next one loses that for good. Then only the age of the producer's previous
// batch tells whether it could have expired.
func (c *checker) judgeRepeats(s *streamCheck) {
	for _, x := range s.repeats {
		switch {
		case x.after <= s.expired:
		case x.mayExpire && !c.o.Now.IsZero() && c.state.Level() >= metadata.LevelRecovery &&
			c.o.Now.Sub(time.UnixMilli(x.idleSince)) >= producerExpiration(c.state):
			x.What += "; this is harmless if the producer had expired, which the age of its previous batch allows"
			x.Do = ""
			c.note(x.Finding)
		default:
			c.find(x.Finding)
		}
	}
}
