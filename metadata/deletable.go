package metadata

// Deletable returns the destroyed objects that the collector may delete once their grace period is over.
func (s *State) Deletable() []Destroyed { return s.Destroyed() }
