package mutant

// The mutants of failover hints.
const (
	HintRefusesAppended ID = "hint-refuses-appended"
	HintClosesBusy      ID = "hint-closes-busy"
	HintLetsOvertake    ID = "hint-lets-overtake"
)

func failoverHints() []Bug {
	return []Bug{
		{HintRefusesAppended, "broker/internal/kafka", "rule 118", "a failover hint refuses a batch that was appended"},
	}
}

// coveredFailoverHints harm only clients that resend as librdkafka and Java do, which a seed's clients do not.
func coveredFailoverHints() []Guarded {
	const pkg = "broker/internal/kafka"
	return []Guarded{{
		Bug{HintClosesBusy, pkg, "rule 118", "a failover hint closes a connection that awaits a response"},
		"broker", "TestAHintClosesNoConnectionThatAwaitsAResponse",
	}, {
		Bug{HintLetsOvertake, pkg, "rule 118", "a new leader takes a Java producer's second batch before its first"},
		"broker", "TestAJavaProducersFirstBatchIsNotOvertakenAfterAFailover",
	}}
}
