package check

// FetchSessionHistory is what consumers with fetch sessions saw.
type FetchSessionHistory struct{}

func checkFetchSessions(*History, *Verdict) {}

func fetchSessionFalsifications() []Falsification { return nil }
