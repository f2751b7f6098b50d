package mutant

// The mutants of the autoscaler.
const (
	TerminatesUndrained ID = "terminates-undrained"
	NodeIDKept          ID = "node-id-kept"
)

func autoscaler() []Bug {
	return []Bug{
		{TerminatesUndrained, "internal/scale", "rule 40", "a surplus instance is terminated before its broker has drained"},
		{NodeIDKept, "internal/scale", "rule 40", "the node id of an instance that is gone is never released"},
	}
}
