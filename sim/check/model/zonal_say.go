package model

import (
	"fmt"
	"strings"
)

func zonalStoreName(store int8) string {
	return pick(store, "store A", "store B", "store C", "the bucket")
}

func zonalListName(list int8) string {
	var names []string
	for store := range int8(zonalStores) {
		if zonalSet(list).has(store) {
			names = append(names, pick(store, "A", "B", "C"))
		}
	}
	return "[" + strings.Join(names, " ") + "]"
}

func zonalSay(scenarios []zonalScenario, step Step) string {
	object := fmt.Sprintf("object %d", step.A)
	switch step.Act {
	case zonalChoose:
		return scenarios[step.A].says
	case zonalStart:
		return "the writer sends " + object + " to the bucket and the stores " + zonalListName(step.B)
	case zonalLand:
		return "a put of " + object + " reaches " + zonalStoreName(step.B) + pick(step.C,
			", and the answer is lost", ", which confirms it", ", and the writer takes \"exists\" for a confirmation")
	case zonalAck:
		return "the writer acks " + object
	case zonalReport:
		return "metadata learns that " + object + " is durable"
	case zonalTrim:
		return fmt.Sprintf("the trim in metadata moves to %d", step.A)
	case zonalDelete:
		return pick(step.C, "", "", "the tombstone at ") + object + " is deleted from " + zonalStoreName(step.B)
	case zonalHarm:
		return zonalStoreName(step.B) + pick(step.C, " is emptied", " corrupts what it holds at "+object,
			" loses "+object+" and keeps its marker")
	case zonalStop:
		return "the writer stops using the zonal stores"
	case zonalPropose:
		return fmt.Sprintf("the writer proposes version %d of the list", step.A)
	case zonalApply:
		return fmt.Sprintf("metadata applies the command for version %d of the list", step.A)
	case zonalSnapshot:
		return fmt.Sprintf("a snapshot with version %d of the list and trim %d reaches the bucket", step.A, step.B)
	case zonalAdopt:
		return fmt.Sprintf("the writer %s version %d of the list", pick(step.B, "uses", "goes back to"), step.A)
	case zonalFence:
		return "the writer is fenced; recovery begins at " + object + " with the list " + zonalListName(step.B)
	case zonalRestore:
		return "a restore with the list " + zonalListName(step.B) + " gets listings from the bucket and " +
			zonalListName(step.C) + ", and begins at " + object
	case zonalLateTombstone:
		return "a tombstone for " + object + " reaches " + zonalStoreName(step.B) + ", and the answer is lost"
	}
	return fmt.Sprintf("recoverer %d ", step.A+1) + zonalSayWalker(step)
}

func zonalSayWalker(step Step) string {
	switch step.Act {
	case zonalAsk:
		return "asks " + zonalStoreName(step.B) + pick(step.C, ", which says \"not found\"", ", which has the object",
			", which takes or has a tombstone", ", which has corrupt bytes", ", which has corrupt bytes")
	case zonalReadMarker:
		if zonalHeard(step.C) == zonalEmptied {
			return "finds no marker in " + zonalStoreName(step.B)
		}
		return "accepts the marker of " + zonalStoreName(step.B)
	case zonalCopyAhead:
		return fmt.Sprintf("copies object %d from %s to the bucket, ahead of its walk", step.B, zonalStoreName(step.C))
	case zonalDecide:
		if zonalBytes(step.B) == zonalMissing {
			return "reports the object as missing"
		}
		what := pick(step.B, "", "the copy", "a tombstone", "the corrupt bytes")
		return pick(step.C, "puts "+what+" in the bucket, if absent",
			"puts "+what+" in the bucket, if absent, and believes that it won",
			"decides on "+what+" without the bucket")
	case zonalRead:
		return fmt.Sprintf("reads key %d of the bucket and finds ", step.B) +
			pick(step.C, "", "the object", "a tombstone", "damage")
	default:
		return fmt.Sprintf("commits all below object %d, and the trim moves there", step.B)
	}
}
