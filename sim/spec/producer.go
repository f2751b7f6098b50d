package spec

// Producer is what clients have learned about the epochs of one transactional id. The zero value has been granted none.
type Producer struct{ epoch frontier }

// Grant notes that a producer has received an epoch. Call it in the order of time.
func (p *Producer) Grant(at Time, epoch int16) { p.epoch.raise(told{at: at, number: int64(epoch)}) }

// Current judges the epoch that a coordinator has shown or accepted, which is None for an id that it does not know. It
// is not lower than one that was granted before the request. Otherwise a replaced producer could go on writing.
func (p *Producer) Current(asked Time, epoch int16) *Violation {
	if known := p.epoch.before(asked); int64(epoch) < known.number {
		return violation(FreshEpoch, "the producer epoch is %d, although epoch %d had been granted at %d", epoch,
			known.number, known.at)
	}
	return nil
}
