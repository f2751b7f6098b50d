package mutant

// DeadlinesIgnored is the mutant of the agendas of retention and compaction.
const DeadlinesIgnored ID = "deadlines-ignored"

// StampCorrectedEarly is the mutant of the correction of stamps from a wall clock that was ahead.
const StampCorrectedEarly ID = "stamp-corrected-early"

func agendas() []Bug {
	const pkg = "broker/internal/replica"
	return []Bug{
		{DeadlinesIgnored, pkg, "progress", "an idle partition is not visited when its records expire or can be compacted"},
		{StampCorrectedEarly, "internal/stamp", "rule 53", "a stamp counts as seen when its owner started"},
	}
}
