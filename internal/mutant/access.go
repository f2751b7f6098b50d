package mutant

func access() []Bug { return nil }
