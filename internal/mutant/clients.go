package mutant

func clients() []Bug { return nil }
