package check

// AccessHistory is what administrators and authenticated clients did.
type AccessHistory struct{}

func checkAccess(*History, *Verdict) {}

func accessFalsifications() []Falsification { return nil }
