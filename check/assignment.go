package check

// AssignmentHistory is what the members of KIP-848 groups were told.
type AssignmentHistory struct{}

func checkAssignments(*History, *Verdict) {}

func assignmentFalsifications() []Falsification { return nil }
