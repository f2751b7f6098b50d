package model

func zonalCases() []Case {
	return append(zonalQuorumCases(), zonalUpkeepCases()...)
}

func zonalQuorumCases() []Case {
	return []Case{
		{Off: []string{"lease"}, Why: "the tombstones alone stop the ack"},
		{Off: []string{"keeps-tombstones"}, Why: "the lease alone stops the ack"},
		{Off: []string{"lease", "keeps-tombstones"}, Broken: "AckedDurable", Steps: 10,
			Why: "the writer reads no marker, so a store that has lost its tombstone confirms a late put"},
		{Off: []string{"two-copies"}, Broken: "NeverStuck", Steps: 5,
			Why: "the only copy dies with its store, or the other stores outvote it"},
		{Off: []string{"distinct-stores"}, Broken: "NeverStuck", Steps: 6,
			Why: "a put and its retry are one copy, which dies with its store or is outvoted"},
		{Off: []string{"lease", "compare"}, Broken: "AckedDurable", Steps: 7,
			Why: "the writer takes a tombstone for its own object"},
		{Off: []string{"bucket-decides"}, Broken: "SameEnd", Steps: 6,
			Why: "plain two of three: one recoverer sees a copy, and the other sees enough tombstones"},
		{Off: []string{"lease", "tombstone-votes"}, Broken: "AckedDurable", Steps: 8,
			Why: "a store that said \"not found\" takes the object afterwards"},
		{Off: []string{"enough-votes"}, Broken: "AckedDurable", Steps: 7,
			Why: "the stores that were not heard hold both copies"},
		{Off: []string{"spares-one"}, Broken: "NeverStuck", Steps: 2,
			Why: "one dead store stops the recovery"},
		{Off: []string{"corrupt-no-vote"}, Broken: "AckedDurable", Steps: 9,
			Why: "a corrupt copy outvotes the whole one"},
		{Off: []string{"corrupt-last"}, Broken: "NoFalseDamage", Steps: 7,
			Why: "corrupt bytes take the bucket's key although the other stores could decide"},
		{Off: []string{"reread"}, Broken: "SameEnd", Steps: 6,
			Why: "the recoverer that lost the race for the bucket's key believes its own put"},
		{Off: []string{"hear-all"}, Broken: "NoFalseDamage", Steps: 9,
			Why: "the store that was not heard has the other copy"},
		{Off: []string{"keeps-objects"}, Broken: "AckedDurable", Steps: 9,
			Why: "a store that has lost one object but not its marker votes against the other copy"},
		{Off: []string{"marker"}, Broken: "AckedDurable", Steps: 9,
			Why: "an emptied store votes against the other copy"},
		{Off: []string{"marker-after"}, Broken: "AckedDurable", Steps: 10,
			Why: "the store is emptied between the reading of its marker and its vote"},
	}
}

func zonalUpkeepCases() []Case {
	return []Case{
		{Off: []string{"evacuate"}, Broken: "AckedDurable", Steps: 11,
			Why: "the recoverer does not look in the stores of the old list"},
		{Off: []string{"forget"}, Broken: "AckedDurable", Steps: 11,
			Why: "confirmations from the old list complete an object after the evacuation"},
		{Off: []string{"unfenced"}, Why: "the lease alone stops the ack"},
		{Off: []string{"lease", "unfenced"}, Broken: "AckedDurable", Steps: 14,
			Why: "the writer moves to stores in which the recoverer has put too few tombstones"},
		{Off: []string{"versioned"}, Broken: "AckedDurable", Steps: 19,
			Why: "a repeated command brings back a list that the writer has left"},
		{Off: []string{"no-way-back"}, Broken: "AckedDurable", Steps: 12,
			Why: "a command that the writer gave up on is applied late"},
		{Off: []string{"list-after-fence"}, Broken: "AckedDurable", Steps: 14,
			Why: "the recoverer asks the stores of a list that the writer has left"},
		{Off: []string{"snapshot-first"}, Broken: "AckedDurable", Steps: 13,
			Why: "a restore asks the stores of a list that the writer has left"},
		{Off: []string{"trim-recorded"}, Broken: "AckedDurable", Steps: 7,
			Why: "an acked object is gone while metadata still needs it"},
		{Off: []string{"tombstone-stays"}, Why: "the lease alone stops the ack"},
		{Off: []string{"lease", "tombstone-stays"}, Broken: "AckedDurable", Steps: 9,
			Why: "the bucket's tombstone does not stop a writer that uses only the zonal stores"},
		{Off: []string{"restore-zonal"}, Broken: "AckedDurable", Steps: 4,
			Why: "an acked object need not be in the bucket"},
		{Off: []string{"restore-quorum"}, Broken: "AckedDurable", Steps: 7,
			Why: "the stores that gave no listing hold the lowest key, so the walk begins above it"},
		{Off: []string{"restore-past-gaps"}, Broken: "AckedDurable", Steps: 7,
			Why: "the lowest listed key is below metadata's trim, and a deleted key looks like the end"},
	}
}
