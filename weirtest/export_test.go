package weirtest

// EmptyBucket deletes every object, which no scenario can do, so that the checkers have something to find.
func (s *Sim) EmptyBucket() {
	w := s.script.World()
	for _, key := range w.Objects() {
		w.DeleteObject(key)
	}
}
