// Package balance spreads partitions over brokers by their traffic and number.
//
// It only begins moves. The owner of a partition carries each one out, and package drive handles drains and failover.
//
// Concurrency: one task runs the balancer on each controller, and acts only while that controller leads.
//
// # What is balanced
//
// Every --load-interval (5 s), the leader polls each broker for the traffic of its partitions and listeners, and
// smooths it over about six polls. Goals are relative to each broker's --capacity, in this order:
//
//  1. Pins. A partition that an operator placed stays on its broker. In a cluster with fixed and autoscaled
//     brokers, the other partitions of coordinators are spread evenly over the fixed ones, whatever their zones.
//  2. Saturation. Egress stays below --scale-target (80%).
//  3. Traffic. No broker is more than 2.5% above the best possible peak in the scarcest resource: egress, bytes in or
//     request rate. Bytes in count twice, for the WAL volume. An average broker counts as able to serve 200,000
//     partition reads and appends per second. Traffic below 0.02% of capacity is ignored.
//  4. Partition count, as far as evening it out does not undo the above. This is the only goal in an idle cluster.
//
// A broker's egress is the sum of its fetch responses, its uploads, all that it sends to the clients of protocols
// other than Kafka, and what it forwards to other brokers for such clients. When the balancer plans, it assumes that
// egress which belongs to no partition stays with its broker. So busy partitions leave a broker that has many
// subscribers.
//
// Among similar moves, the balancer prefers those that spread a topic over brokers. A drain fills the other brokers
// by partition count and capacity, and the balancer corrects the rest.
//
// With --gather-leaders-below, a lightly loaded cluster has only the first goal, and one broker leads all other
// partitions. gather.go has that rule, and docs/operate/scaling.md its limits.
//
// # Moves between zones
//
// If every broker has a rack, those goals apply within each zone. If only some have one, the balancer treats the
// cluster as one zone, and prefers moves that spread a topic over the racks.
//
// A partition changes zones in five cases:
//
//   - It overflows if balancing its zone leaves its broker's egress over halfway from the target to the capacity
//     (90%). The broker sheds down to the target, to brokers that stay within the target or at least that gap below
//     its own utilisation. Bytes in and request rates cause no such move.
//   - It moves to improve the spread if its zone has two more of the topic's partitions than another, or over 5% more
//     of all partitions, and a broker there stays within the target. Partitions that even out the zones' traffic go
//     first.
//   - It leaves its zone in a failover if its zone has no broker left, or each leads four partitions more than twice
//     the cluster's mean. The broker that recovers the failed broker's WAL does not know the traffic, so an overflow
//     may follow.
//   - It leaves its zone in a drain if the same holds, or the zone's egress exceeds the capacity of its remaining
//     brokers.
//   - If no broker was available for it, it changes zones when partition counts favour another zone, as after a stop
//     of the whole cluster.
//
// An object WAL adds each record to its broker's egress once more, or twice if the record goes to zonal stores. The
// share of those records is measured over all brokers with zonal stores. Saturation and moves between zones go by each
// broker's own kind of WAL. Below the target, a zone's brokers get equal traffic whatever their kinds.
//
// # When partitions move
//
//   - If a broker joins, leaves or restarts, moves begin after two polls, or at the first if a new broker can relieve
//     a saturated one.
//   - If traffic shifts, moves begin once they would have relieved the same broker by 5% for six polls in a row. The
//     threshold rises to at most 15% for a broker whose traffic fluctuates.
//   - A balanced cluster with more than 4,096 partitions is planned less often. While each broker's partition count
//     and traffic stay within 2.5%, the leader plans only once in as many polls as the cluster has multiples of 4,096
//     partitions.
//   - If a broker is saturated, the threshold starts at 2.5%, and the wait is at most four polls.
//   - If a broker delays appends because its WAL is three fifths full of pending uploads, as after an overload, its
//     capacity counts as what it carries, and at least a tenth of --capacity, so it gives up partitions. It gets one
//     only from a broker that is fuller still by that measure.
//   - If rebalances follow each other, the wait doubles each time, up to 64 polls, and halves after 12 quiet polls.
//   - If a failover, drain or other move is in progress, a broker's WAL or uploads are stalled, or its load is
//     unknown, the balancer pauses. After 24 polls it continues with the healthy brokers.
//   - If a broker drains or fails during a rebalance, the remaining moves are dropped.
//
// At most 24 of the balancer's moves are in progress at a time. Within a zone, each step of a plan lowers one measure
// of imbalance, so steady traffic never sends a partition back and forth. Between zones, the gap between the limits
// for spread and overflow serves that purpose. A new controller leader starts without measurements and waits for
// them.
//
// In weir cluster explain, a reason compares the two brokers as they were before the plan. A move that only
// compensates for others says "offsets other moves of the same plan". Moves that the balancer did not make are dated by
// the poll that found them.
//
// # When connections move
//
// Kafka connections never move. Connections of the other protocols move in rounds of about five polls. In a round,
// the broker measures each connection for one interval, and ends some of them in the course of the next. The
// controller leader then checks whether those clients have reconnected to other brokers.
//
//   - Rounds begin when egress or connections have been over halfway from the target to the limit for six polls, and
//     these clients take at least 5% of that limit. Rounds end at the target, and pause during a failover.
//   - If the overload returns, the six polls double each time, up to 384, until a broker joins or 720 pass without
//     overload.
//   - The connection limit is the least that max.connections, the open file limit and the client memory allow. The
//     metric weir_connections_max reports it.
//   - A round ends 5% of the broker's connections, and that share doubles up to 20% while rounds have an effect. It
//     ends at most 50 a second, and no more than the other brokers can take within the target.
//   - A connection stays if its end would delete or repeat something. Its protocol decides that; see package frontend.
//   - The oldest connections go first. One stays if it has more traffic than another broker has room for. If egress
//     is the cause, one with under a quarter of the mean traffic stays too.
//   - If under a quarter of the clients turn up elsewhere, the next round is 5% again, after 8, 16 and then 32 polls.
//     After the fourth, the broker gets one round for each broker that joins. A new leader, or 720 polls without
//     overload, resets this.
package balance
