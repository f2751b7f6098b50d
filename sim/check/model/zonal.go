package model

// The rules of the zonal model, by index.
const (
	zonalLease = iota
	zonalTwoCopies
	zonalDistinct
	zonalCompare
	zonalBucketDecides
	zonalTombstoneVotes
	zonalEnoughVotes
	zonalSparesOne
	zonalCorruptNoVote
	zonalCorruptLast
	zonalReread
	zonalHearAll
	zonalKeepsObjects
	zonalMarker
	zonalMarkerAfter
	zonalKeepsTombstones
	zonalEvacuate
	zonalForget
	zonalUnfenced
	zonalVersioned
	zonalNoWayBack
	zonalListAfterFence
	zonalSnapshotFirst
	zonalTrimRecorded
	zonalTombstoneStays
	zonalRestoreZonal
	zonalRestoreQuorum
	zonalRestorePastGaps
)

func zonalRules() []Rule {
	return append(zonalQuorumRules(), zonalUpkeepRules()...)
}

// zonalQuorumRules are the rules up to zonalKeepsTombstones, in the order of their indexes.
func zonalQuorumRules() []Rule {
	return []Rule{
		{Number: "6", Name: "lease", Says: "the writer acks only while its lease holds: never after the fence"},
		{Number: "107", Name: "two-copies", Says: "an object is stored once two zonal stores or the bucket confirm it"},
		{Number: "107", Name: "distinct-stores", Says: "two confirmations from one store count as one"},
		{Number: "107", Name: "compare", Says: "a key that is taken confirms only if it holds the writer's bytes"},
		{Number: "108", Name: "bucket-decides",
			Says: "a recoverer puts what the zonal stores told it in the bucket, and does not act on it directly"},
		{Number: "108", Name: "tombstone-votes", Says: "only a tombstone is a vote: \"not found\" is not"},
		{Number: "108", Name: "enough-votes", Says: "the bucket's tombstone needs the votes of all stores but one"},
		{Number: "108", Name: "spares-one", Says: "the bucket's tombstone does not need the vote of the last store"},
		{Number: "108", Name: "corrupt-no-vote", Says: "corrupt bytes are not a vote"},
		{Number: "108", Name: "corrupt-last",
			Says: "corrupt bytes go to the bucket only after every store was heard and the votes do not suffice"},
		{Number: "108", Name: "reread",
			Says: "after its put a recoverer reads the bucket again and believes only that"},
		{Number: "108", Name: "hear-all",
			Says: "below the known durable position a recoverer hears every store before it reports damage"},
		{Number: "108", Name: "keeps-objects", Assumed: true,
			Says: "a store that keeps its marker loses no object at or above the known durable position"},
		{Number: "109", Name: "marker", Says: "a store whose marker has another id, or none, has no vote"},
		{Number: "109", Name: "marker-after", Says: "a recoverer reads the marker after the store's response"},
		{Number: "109", Name: "keeps-tombstones", Assumed: true,
			Says: "no store is emptied after a tombstone has reached it"},
	}
}

// zonalUpkeepRules are the rules from zonalEvacuate on, in the order of their indexes.
func zonalUpkeepRules() []Rule {
	return []Rule{
		{Number: "110", Name: "evacuate",
			Says: "the holder proposes a list only when all that it counted as zonal is in the bucket or trimmed"},
		{Number: "110", Name: "forget",
			Says: "an object that is outstanding when the holder stops using a list needs the bucket"},
		{Number: "110", Name: "unfenced", Says: "metadata refuses a change of list after the fence"},
		{Number: "110", Name: "versioned", Says: "a change of list applies only to the version that it names"},
		{Number: "110", Name: "no-way-back", Says: "a holder that has proposed a list never goes back to the old one"},
		{Number: "110", Name: "list-after-fence", Says: "a recoverer reads the list after the fence"},
		{Number: "110", Name: "snapshot-first",
			Says: "the holder uses a list only after a snapshot in the bucket has it"},
		{Number: "111", Name: "trim-recorded", Says: "an object is deleted only below the trim in metadata"},
		{Number: "111", Name: "tombstone-stays", Says: "a zonal tombstone at or above the trim is never deleted"},
		{Number: "51", Name: "restore-zonal", Says: "a restore reads the zonal stores that the newest snapshot lists"},
		{Number: "51", Name: "restore-quorum",
			Says: "a restore begins only with listings from the bucket and from all stores but one, markers intact"},
		{Number: "51", Name: "restore-past-gaps",
			Says: "a restore goes on past every gap below the highest listed key"},
	}
}

// zonalScenario bounds one part of the model. The product of all bounds would be too large to walk.
type zonalScenario struct {
	says       string
	lists      []zonalSet // the list of each version
	objects    int8
	recoverers int8
	harms      int8 // how often a store may be emptied, or a key in it be corrupted or lost
	trims      bool
	restores   bool // a restore may take the place of the recovery
	settled    bool // every object starts acked and in every store, and no put is under way
	stopped    bool // no delete lands after the restore has begun
}

func (c *zonalScenario) changes() bool { return len(c.lists) > 1 }

// concerns tells whether the scenario has the steps that the rules of off govern. If it lacks them, it would only
// repeat the walk that was made with those rules on.
func (c *zonalScenario) concerns(off Rules) bool {
	among := func(first, last int) bool { return off>>first&(1<<(last-first+1)-1) != 0 }
	switch {
	case among(zonalEvacuate, zonalSnapshotFirst):
		return c.changes()
	case among(zonalTrimRecorded, zonalTombstoneStays):
		return c.trims
	case among(zonalRestoreZonal, zonalRestorePastGaps):
		return c.restores
	case among(zonalCorruptNoVote, zonalCorruptLast), among(zonalHearAll, zonalKeepsTombstones):
		return c.harms > 0
	}
	return true
}

func zonalScenarios() []zonalScenario {
	const ab, bc, abc = zonalSet(0b011), zonalSet(0b110), zonalSet(0b111)
	two := []zonalSet{ab}
	three := []zonalSet{abc}
	return []zonalScenario{
		{says: "the list is A, B and C, with one object, two recoverers and two faults",
			lists: three, objects: 1, recoverers: 2, harms: 2},
		{says: "the list is A and B, with one object, two recoverers and two faults",
			lists: two, objects: 1, recoverers: 2, harms: 2},
		{says: "the list is A and B, with two objects, two recoverers and one fault",
			lists: two, objects: 2, recoverers: 2, harms: 1},
		{says: "the list is A, B and C, with two objects and trimming",
			lists: three, objects: 2, recoverers: 1, trims: true},
		{says: "the list is A and B, with one object, two recoverers and trimming",
			lists: two, objects: 1, recoverers: 2, trims: true},
		{says: "the list is A and B, then B and C, then all three, with one object and trimming",
			lists: []zonalSet{ab, bc, abc}, objects: 1, recoverers: 1, trims: true, restores: true},
		{says: "the list is A, B and C, then empty, then A and B, with one object and trimming",
			lists: []zonalSet{abc, 0, ab}, objects: 1, recoverers: 1, trims: true, restores: true},
		{says: "the list is A and B, then B and C, with two objects",
			lists: []zonalSet{ab, bc}, objects: 2, recoverers: 1, restores: true},
		{says: "the list is A, B and C, with one object, two faults and a restore",
			lists: three, objects: 1, harms: 2, restores: true},
		{says: "the list is A and B, with two objects, trimming and a restore",
			lists: two, objects: 2, trims: true, restores: true},
		{says: "the list is A and B, which both hold three acked objects, with trimming and a restore",
			lists: two, objects: 3, trims: true, restores: true, settled: true, stopped: true},
	}
}

func zonal() *Model[zonalState] { return zonalOf(zonalScenarios()) }

// zonalOf is the model whose first step chooses one of the scenarios.
func zonalOf(scenarios []zonalScenario) *Model[zonalState] {
	return &Model[zonalState]{
		Name: "zonal",
		About: "An object WAL with up to three zonal stores in front of the bucket. The first step chooses a " +
			"scenario: up to three objects, two overlapping recoverers or one restore, two changes of list, and " +
			"two faults (a store is emptied, a copy or a tombstone is corrupted, a copy is lost). Any put lands " +
			"as late and as often as it likes, and its answer may be lost. A dead store is one that is never " +
			"heard again. The writer goes on even after it has met a tombstone, but acks nothing once a restore " +
			"has begun. Metadata takes the result of one recovery and refuses later ones. Left out: faults of " +
			"the bucket, faults during a change of list, abandoned stores, and what the model objectwal covers.",
		Rules: zonalRules(),
		Acts: []string{"choose scenario", "start", "land", "ack", "report", "trim", "delete", "harm", "stop", "propose",
			"apply", "snapshot", "adopt", "fence", "restore", "ask", "read marker", "late tombstone", "copy ahead",
			"decide", "read bucket", "commit"},
		Next: func(s zonalState, off Rules, emit func(Step, zonalState)) {
			zonalNext(scenarios, s, off, emit)
		},
		Broken: zonalBroken,
		Say:    func(step Step) string { return zonalSay(scenarios, step) },
		Goals:  zonalGoals(),
		Cases:  zonalCases(),
	}
}

func zonalGoals() []Goal[zonalState] {
	return []Goal[zonalState]{
		{"an acked object is recovered although a store was emptied", func(s zonalState) bool {
			return s.acked == 1 && s.emptied != 0 && s.walkers[0].done && s.keys[0].in[zonalBucket] == zonalObject
		}},
		{"a tombstone wins the bucket against a zonal copy, and both recoverers obey", func(s zonalState) bool {
			k := s.keys[0]
			return s.walkers[0].done && s.walkers[1].done && k.in[0] == zonalObject &&
				k.in[zonalBucket] == zonalTombstone
		}},
		{"a copy wins the bucket against two zonal tombstones", func(s zonalState) bool {
			return s.keys[0].in == [...]zonalBytes{zonalObject, zonalTombstone, zonalTombstone, zonalObject}
		}},
		{"damage is reported after two faults", func(s zonalState) bool { return s.damaged && s.harms == 2 }},
		{"an object is acked under the third list and restored", func(s zonalState) bool {
			return s.uses == 2 && s.keys[0].stored == zonalInStores && s.acked == 1 && s.trim == 0 &&
				s.restoring && s.walkers[0].done
		}},
		{"a restore passes a gap that trimming left", func(s zonalState) bool {
			return s.restoring && s.keys[1].in[zonalBucket] == zonalTombstone && s.walkers[0].covered == 0b101
		}},
	}
}
