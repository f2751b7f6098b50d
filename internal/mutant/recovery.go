package mutant

func recovery() []Bug { return nil }
