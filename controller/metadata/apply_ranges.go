package metadata

import "github.com/weirmq/weir/controller/metadata/metadatapb"

// alterRanges applies each entry as a command of its own, the seals first. It skips those that would be refused, so
// the proposer reads the outcome from the state.
func (s *State) alterRanges(c *metadatapb.AlterRanges) *metadatapb.Result {
	for _, seal := range c.GetSeals() {
		s.sealAndOpen(seal)
	}
	for _, open := range c.GetOpens() {
		s.openRange(open)
	}
	return &metadatapb.Result{}
}

func reachOfRanges(c *metadatapb.AlterRanges) (r reach) {
	for _, seal := range c.GetSeals() {
		r.streams = append(r.streams, seal.GetStream())
	}
	for _, open := range c.GetOpens() {
		r.streams = append(r.streams, open.GetStream())
	}
	return r
}
