package metadata

import (
	"slices"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// alterTopicConfig replaces a topic's settings if they are still at the version that the proposer read.
func (s *State) alterTopicConfig(c *metadatapb.AlterTopicConfig) *metadatapb.Result {
	t, refused := s.topicOf(c.GetId())
	if refused != nil {
		return refused
	}
	configs, refused := configsOf(c.GetConfigs())
	switch {
	case refused != nil:
		return refused
	case t.deleting:
		return refuse(metadatapb.Refusal_REFUSAL_DELETING, "topic %s is being deleted", t.name)
	case t.configVersion == c.GetVersion():
		t.configs = s.configs.intern(configs)
		t.configVersion++
	case t.configVersion != c.GetVersion()+1 || !slices.Equal(t.configs, configs): // not a retry
		return refuse(metadatapb.Refusal_REFUSAL_CONFIG_VERSION, "the settings of topic %s are at version %d, not %d",
			t.name, t.configVersion, c.GetVersion())
	}
	return t.answer()
}

// trimStreams raises log start offsets, each at most to its stream's TrimLimit. It skips the entries of former owners
// and those decided under earlier topic or cluster settings. The proposer reads the outcome from the state.
func (s *State) trimStreams(c *metadatapb.TrimStreams, ms int64) *metadatapb.Result {
	if version := c.GetSettingsVersion(); version != 0 && version != s.SettingsVersion() {
		return &metadatapb.Result{}
	}
	for _, e := range c.GetEntries() {
		st := s.streams.get(e.GetStream())
		if st == nil || s.topics[st.topic].configVersion != e.GetConfigVersion() {
			continue
		}
		//guard:refuse GetLeaderEpoch owns
		if last := st.last(); last.epoch != e.GetLeaderEpoch() || !s.wals[last.wal].owns(last) {
			continue
		}
		if offset := min(e.GetOffset(), s.TrimLimit(st.id)); offset > st.logStart {
			s.raiseStart(st, offset, ms)
			if offset == e.GetOffset() {
				st.firstTimestamp = e.GetFirstTimestamp()
			}
		}
	}
	return &metadatapb.Result{}
}

// TrimLimit returns how far TrimStreams can raise a stream's log start offset: to the newest checkpoint with no
// pending upload below it. The next owner needs the records above a checkpoint to rebuild producer state.
func (s *State) TrimLimit(streamID uint64) int64 {
	st := s.streams.get(streamID)
	if st == nil {
		return 0
	}
	limit := st.logStart
	for _, r := range st.ranges {
		limit = max(limit, r.checkpointAt)
		if st.frontier(r) < r.end {
			break
		}
	}
	return limit
}

// trimmedHoles returns those streams of a TrimStreams command in which the trim may change a hole.
func (s *State) trimmedHoles(c *metadatapb.TrimStreams) (ids []uint64) {
	for _, e := range c.GetEntries() {
		if st := s.streams.get(e.GetStream()); st != nil && st.holesMayChange(e.GetOffset()) {
			ids = append(ids, st.id)
		}
	}
	return ids
}
