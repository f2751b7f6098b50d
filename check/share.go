package check

// ShareHistory is what the members of share groups did.
type ShareHistory struct{}

func checkShares(*History, *Verdict) {}

func shareFalsifications() []Falsification { return nil }
