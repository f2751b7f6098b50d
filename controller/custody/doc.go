// Package custody decides who holds a WAL and when a broker gives way, that is, stops renewing its lease so that
// another broker takes over. A WAL has one copy, so its partitions are offline while its holder cannot reach it, and a
// broker that gives way to nobody turns a partial fault into an outage.
//
// The package does no I/O, starts no task and reads no clock. Its inputs are a [View], which [ViewOf] builds from
// metadata, and evidence that the caller has gathered. Its outputs are decisions that the caller carries out. None of
// them can lose a record: metadata judges every assignment, and fencing still waits for the lease (rules 3, 5 and 7 of
// docs/internals/protocol.md). A wrong decision costs only availability.
//
// # Two definitions
//
// [Broker.Reach] says how likely a broker is to reach a WAL. It is an estimate, because metadata does not say whether a
// volume is bound to a machine, bound to a zone, or shared. [Broker.Succeeds] says whether a broker could take over
// from another. No other code may answer either question.
//
// # Callers
//
//	controller/drive         Leader.Step     assigns and replaces recoverers, and suspects brokers that hold things up
//	broker/internal/storage  Watch           gives way if the WAL stalls or the object store is lost
//	                         View.PassOn     hands on a WAL whose volume or store the recoverer lacks
//	node                     Watch           gives way if no node can connect to the broker
//	controller/elastic/load    View.Needed     keeps a machine that a WAL may depend on
//
// These run on different machines and share only metadata and heartbeats. All their memory may be lost at any time: a
// new controller leader or broker epoch starts from zero, which only restarts deadlines.
//
// # Rules, and the failure that each prevents
//
//	An orphaned WAL goes to the likeliest broker   its partitions stay offline
//	A recoverer without progress is replaced       the one broker that cannot attach the volume keeps it
//	… in seconds if it reports a stall             partitions wait for a deadline that has to allow for a slow attach
//	… but only five times, ever more slowly        a store that is slow for all makes every scan start again
//	… and in its upload only if another uploads    an outage of the store makes the recovered records unreadable
//	Every broker has a turn before any has two     two brokers that cannot reach the WAL alternate for ever
//	Brokers in other zones have turns too          a shared volume waits for a zone that is gone
//	A volume goes to its zone as soon as it can    a recoverer in the wrong zone uses up its whole turn
//	A recoverer that closes ranges keeps the WAL   a working recovery starts again
//	A draining broker recovers what it is near     the last broker that could read a volume leaves without doing so
//	A recoverer passes on what it lacks            it waits for its deadline although it knows better
//	A machine stays while its WAL is recovered     scaling in destroys the only copy
//	A broker in trouble gives way                  it keeps partitions that it cannot serve
//	… only to a successor                          its partitions go offline although it could serve some requests
//	… that has passed a test of what is failing    a shared outage fences every broker in turn
//	… for some time without a break                the first broker to see an outage end fences the others
//	A stalled uploader is suspected if others work a store outage fences every broker in turn
//	A late move's owner is suspected               a range stays open that only its owner may close
//
// The controller leader cannot know that a volume is local. So it suspects a broker whose uploads or moves are stuck
// for minutes even if only that broker can read its WAL.
//
// # Invariants
//
//	MoveTarget  a recoverer is live and not suspected, and is never the broker that it replaces
//	OneHolder   an assignment never takes a WAL from the broker that writes it
//	Contract    a Watch hears one answer to each question, so no verdict rests on a broker that is no successor
//
// sim/internal/custodymodel explores this code in small worlds. It shows that every WAL that a broker can reach gets
// such a holder once faults stop. The fields of [Recovery] and [Watch] are exported so that it can save and restore
// them; other callers leave them alone.
//
// # Concurrency
//
// A Leader, a Watch and a View each belong to one task.
package custody
