package check

// KeyedHistory is what clients of compacted topics did.
type KeyedHistory struct{}

func checkKeyed(*History, *Verdict) {}

func keyedFalsifications() []Falsification { return nil }
