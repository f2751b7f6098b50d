// Package failoverhint decides how a surviving broker tells Kafka clients that another broker has been lost. It does
// no I/O.
//
// When a machine disappears, nothing closes its connections, and a client waits for a timeout of 20 to 60 s before it
// looks for the new leaders. Kafka's protocol has no message that a broker sends unasked. A hint is therefore something
// that a survivor does on its own connection to the client, and that makes that client's library drop the lost broker.
//
// [Tracker] finds the failovers in the metadata, and says when their hints are due. [Client] is what a connection's
// requests have shown about its client, and chooses the hint. A hint must not harm a record that would otherwise be
// fine, and each of these rules prevents one way in which it could:
//
//   - A connection that has carried acks=0 gets no hint. Its client would never resend what a hint had dropped.
//   - Only an idempotent producer has a request refused or dropped. Another one may have no retries, and its later
//     batches would overtake the refused one. Only a request that crosses the close of an idle connection is dropped
//     for any producer, as it is after connections.max.idle.ms.
//   - A producer is sent for new metadata only if it then abandons its requests to the lost broker. Otherwise its later
//     batches would reach the new leader before the retries of those requests.
//   - A client is told to bootstrap again only while every broker behind its bootstrap addresses is live. It forgets
//     all other brokers at that moment, so it would lose the partitions that still work.
//   - A library that is not known here gets no hint, because its reaction is not known either.
package failoverhint
