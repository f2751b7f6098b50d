package importer

import (
	"fmt"

	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/controller/metadata"
)

// This file keeps a copy that has lost records from being promoted unnoticed, while its source still has them.

// describeLoss returns the value of topic.loss. A restore may have gone back to before the topic's promotion, and the
// topic then has records that its source lacks. So the advice to delete it has a condition.
func describeLoss(s *metadata.State, streams []uint64) string {
	for partition, id := range streams {
		if gaps := replica.GapsOf(s, id); len(gaps) > 0 {
			return fmt.Sprintf("a restore or an accepted loss has skipped the offsets from %d to %d of partition %d. "+
				"If you had already promoted the topic, promote it again with --force; otherwise delete it and import it again",
				gaps[0].From, gaps[0].To, partition)
		}
	}
	return ""
}

// refuseDamage fails a request without force if one of its topics has records that are known to be unreadable
// (rule 114). That does not stop the import, because a lost object can be put back.
func (c *call) refuseDamage(topics []topic) (err error) {
	if !c.Force {
		c.s.member.Meta.Read(func(s *metadata.State) { err = findDamage(s, topics) })
	}
	return err
}

func findDamage(s *metadata.State, topics []topic) error {
	inLostObjects := map[uint64]bool{}
	for _, loss := range s.Losses() {
		for _, x := range loss.Extents {
			if !x.IsCheckpoint() {
				inLostObjects[x.Stream] = true
			}
		}
	}
	for _, t := range topics {
		if t.promoted() {
			continue
		}
		stored, _ := s.Topic(t.id) // a deleted topic has no streams
		for partition, id := range stored.Streams {
			if inLostObjects[id] || hasHole(s, id) {
				return conflict("weir has lost records of partition %d of topic %s; run weir recover for the details, "+
					"and repair the loss, or delete the topic and import it again", partition, t.name)
			}
		}
	}
	return nil
}

// hasHole reports whether a stream lacks offsets above its log start, whether or not an operator has accepted that.
func hasHole(s *metadata.State, id uint64) bool {
	outline, _ := s.Outline(id)
	for _, h := range outline.Holes {
		if h.To == metadata.Open || h.To > outline.LogStart {
			return true
		}
	}
	return false
}
