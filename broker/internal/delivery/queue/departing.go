package queue

// leave passes over a record that the next leader will move, so that those behind it need not wait for that leader. It
// passes no more than could move at once, or each Scan would read a whole expired backlog.
func (s *Scan) leave(offset int64, r Record) {
	s.examined.add(one(offset))
	s.leftBytes += moveBytes + r.Size
	if s.leftBytes >= max(s.MovingBytes, movingBytesMin) {
		s.stopped = true
	}
}
