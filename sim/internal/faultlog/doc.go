// Package faultlog records the faults of a simulated run: what happened, to which machine or link, and for how long.
// An oracle that sees a fence, an exit, a refusal or a duplicate asks the [Log] for a fault that explains it, and fails
// the run if there is none.
//
// Times are those of the world. A Log belongs to one world, whose tasks run one at a time.
package faultlog
