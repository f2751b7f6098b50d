package stamp

// second is the precision of a Seen, and the least interval over which a Clock compares its two clocks. Over shorter
// ones, it would lose much of the time to rounding.
const second = 1000

// Clock counts the time that has certainly passed. A step back of the wall clock costs it at most the time between two
// readings, so read it at every pass of the clean-up. The zero value is ready for use.
type Clock struct {
	base       Now
	baseSteady int64
	latest     Now
}

// Now is a reading of a Clock.
type Now struct {
	Wall    int64 // Unix time
	Elapsed int64 // it never falls, and means nothing to another Clock
}

// Read takes readings of the wall clock and the monotonic clock.
func (c *Clock) Read(wall, steady int64) Now {
	first := c.latest.Elapsed == 0
	now := Now{Wall: wall, Elapsed: second} // a Seen of 0 has seen nothing
	if !first {
		now.Elapsed = max(c.latest.Elapsed, c.base.Elapsed+min(wall-c.base.Wall, steady-c.baseSteady))
	}
	if first || wall < c.latest.Wall || steady-c.baseSteady >= second {
		c.base = now
		c.baseSteady = steady
	}
	c.latest = now
	return now
}

// Seen is when a stamp was first seen, by one Clock. It is small, so that every offset or session can have one. The
// owner sets it to zero whenever the stamp is renewed.
type Seen uint32

// Correct returns the stamp, or the time at which it was first seen if that is earlier. It sets a zero seen.
func (n Now) Correct(stamp int64, seen *Seen) int64 {
	if *seen == 0 {
		*seen = Seen((n.Elapsed + second - 1) / second)
	}
	return min(stamp, n.Wall-(n.Elapsed-int64(*seen)*second))
}

// Watch is a Seen that notices by itself when the stamp has been renewed. The zero value is ready for use.
type Watch struct {
	stamp int64
	seen  Seen
}

// Correct is [Now.Correct].
func (w *Watch) Correct(now Now, stamp int64) int64 {
	if stamp != w.stamp {
		*w = Watch{stamp: stamp}
	}
	return now.Correct(stamp, &w.seen)
}

// SkewMs is how far the clocks of two nodes may differ before a stamp counts as one from the future.
const SkewMs = 5000

// Prefix is one Seen for all the records that a log had when a stamp in it was found to be from the future. The zero
// value has no records.
type Prefix struct {
	end  int64
	seen Seen
}

// End returns the offset after the records.
func (p *Prefix) End() int64 { return p.end }

// Cover notes that the records below end exist by now.
func (p *Prefix) Cover(now Now, end int64) {
	*p = Prefix{end: max(p.end, end)}
	now.Correct(0, &p.seen)
}

// Concerns reports whether Correct may change the stamp of the record at an offset.
func (p *Prefix) Concerns(offset, stamp, wall int64) bool {
	return offset < p.end || stamp > wall+SkewMs
}

// Correct is [Now.Correct] for a record that p concerns, in a log that ends at end.
func (p *Prefix) Correct(now Now, offset, stamp, end int64) int64 {
	if offset >= p.end {
		p.Cover(now, max(end, offset+1))
	}
	return now.Correct(stamp, &p.seen)
}
