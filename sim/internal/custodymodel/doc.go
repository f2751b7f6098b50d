// Package custodymodel explores package controller/custody in small worlds. Unlike the models of sim/check/model, it
// runs weir's own code: each step builds a custody.View, restores the memory of a custody.Leader or custody.Watch,
// calls it, and carries out its decisions. The model supplies the rest: the faults, the witnesses' answers, and which
// broker really reaches the WAL, which custody can only estimate.
//
// A world has three brokers and follows one WAL, which broker 0 writes until it dies or gives way. Every order of a
// bounded number of faults and of the system's own steps is explored. A rule is disabled by falsifying what custody is
// told, or by ignoring what it decides.
//
// # Liveness
//
// Each state is also explored with no further fault. Every such path must end with a holder that reaches the WAL, if
// any broker that counts does (see state.canHold). A path that ends otherwise, or that runs in a circle, breaks
// NoHolder. The only fairness that is assumed is that a deadline does not pass while a broker or the controller leader
// has something to do at once. A story for NoHolder ends at the first state from which such a path exists.
//
// # Safety
//
//	SharedOutage  a store outage ends the epoch of a broker that has no fault of its own
//	NoSuccessor   a broker gives way although no other could take over
//	NeedlessWait  a whole deadline passes at a broker without the volume or store, although metadata names one with it
//	WorkLost      a recoverer that has just closed a range loses the WAL
//	VolumeLost    the autoscaler removes the machine that has the only copy of the WAL
//
// # Left out
//
// Commands are applied at once, and a broker that gives way is fenced at once; the lease model has those delays. A
// returning broker does not resume its WAL. There is no second WAL to compete for recoverers, no partition move, no
// older release, and no recoverer that scans but cannot upload. Only the first reported stall of an object WAL is long
// enough to count. Table tests in custody and drive cover those.
package custodymodel
