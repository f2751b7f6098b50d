// Package reconcile runs the loop by which a broker removes whatever has no live owner (rules 9 and 88).
//
// The loop is level-triggered. Each [Kind] of resource lists its orphans from the current state, and the loop removes
// what is listed until it is listed no more. So it does not matter why an orphan exists: an earlier removal may have
// failed, a broker may have crashed, or a creation that timed out may have been applied hours later. The loop remembers
// only when to try next, and losing that would merely repeat a removal.
//
// A caller whose client must see the effect at once may run the same removal directly. It makes one attempt, and leaves
// a failure to the loop.
//
// schedule.go has the decisions, and does no I/O.
//
// # Kinds of orphan
//
//   - An exclusive queue whose connection has ended is removed by that connection's broker, or by the queue's leader
//     if that broker's epoch has ended. These are listed every 5 s, which is also the longest pause after a failure.
//   - The first live broker removes a binding that has lost its source or destination, and an auto-delete exchange
//     that has lost its last binding. These are listed every minute, which is also the longest pause after a failure.
//   - The volume of a released WAL is removed by the broker that released it, by the WAL's own broker, or by the
//     first live broker if the WAL's own is not live. These are listed every minute, and the longest pause after a
//     failure is 5 minutes.
//
// A direct attempt that fails, such as the deletion of an exclusive queue before connection.close-ok, wakes its
// broker's loop. A removal that keeps failing appears in health reports.
//
// Each removal runs in its own task, with a timeout, and each kind has its own limit on those tasks. The loop does
// not scan all topics. It reads exclusive queues from an index, and searches bindings and exchanges only after one of
// them has changed or a topic was deleted. The exception is an auto-delete exchange with bindings from feature level
// 6, which it looks up in the index that routes messages.
//
// # Waits
//
//   - While delete.topic.enable is false, exclusive queues stay. The loop deletes them once it is true again.
//   - A volume that another broker has released waits for 10 minutes after it is first listed, because that broker
//     may be deleting it. A broker that starts deletes its own at once.
//   - The volume of a WAL that was never opened is deleted twice, an hour apart, because the call that creates it may
//     have timed out and still take effect. Only then does the metadata forget the WAL.
//
// # What the loop leaves to others
//
//   - A queue that is auto-delete or has x-expires is checked every 5 s by its leader, which alone knows the
//     consumers.
//   - The collector deletes objects that nothing refers to.
//   - A broker that is exiting removes its own WAL, because its loop has ended. If it fails, another broker's loop
//     does.
package reconcile
