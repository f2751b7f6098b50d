// Package faultlog records the faults of a simulated run, and which machine led each partition when. Only safety
// oracles read it: a process may exit only after a fatal fault of its own, and a broker may store a message twice only
// if a process that held that message was interrupted. The SQS model also asks whether a queue has had a new leader,
// which can shorten a batch. No oracle asks it why a request was refused or late.
//
// Times are those of the world. A Log belongs to one world, whose tasks run one at a time.
package faultlog
