// Package scale is the autoscaler: it sizes a fleet of broker instances to the cluster's traffic.
//
// It does not move partitions or delete volumes. The balancer fills new brokers, and a drain empties old ones. It
// persists nothing: a new leader continues from the provider's pools and the cluster's metadata.
//
//	Planner  one leadership's decisions, without I/O: load, pools and node ids in, a Plan out
//	Scaler   the tasks that feed a Planner and carry out its plans while this controller leads
//
// MIN and MAX below are the bounds of --scale, and the target is --scale-target. Package balance defines egress and
// the polls that measure it. docs/operate/scaling.md has the settings and the limits.
//
// # How many brokers
//
// A broker's utilisation is its egress over its capacity, which load.CPULimit lowers to what its cores can send. The
// lead time is the time from launching an instance until its broker carries traffic.
//
// The autoscaler forecasts the traffic one lead time ahead, and places whole partitions on brokers, heaviest first. It
// wants the fewest brokers that all stay within the target. It uses only recent measurements.
//
//   - If traffic rises steadily, the trend of the last lead time is extrapolated. It adds at most 15% or two brokers,
//     whichever is more, because a rise may end at any moment. A steeper one uses the capacity above the target
//     meanwhile.
//   - For noise, a short burst or a single step, no trend is assumed. A step counts once it has lasted a sixth of the
//     lead time, or three polls if it saturates a broker.
//   - If a broker is saturated, the offered load counts, not what brokers carry.
//   - If a broker fails, measurements are ignored for half a lead time, while clients catch up.
//   - If one partition exceeds a broker's capacity, it gets a broker to itself, and causes no further launches.
//   - Connections of protocols other than Kafka count too. Their egress is placed like partitions, in equal parts for
//     each broker's connections. There are also enough brokers to keep their number within the target share of the
//     connection limits.
//   - A new instance is expected to have the least capacity in the fleet, and the kind of WAL of its newest broker.
//   - If no fleet broker has reported its capacity yet, the largest other broker is the estimate, for at most three
//     launches or the minimum.
//
// Instances that are still starting count as capacity. With no other broker, the fleet keeps one even if MIN is 0.
//
// # Brokers by zone
//
// The autoscaler makes one forecast for the whole cluster, because a forecast for each zone would mistake partition
// moves for trends. If each zone has its own pool of instances, it divides the brokers among the zones as follows:
//
//  1. A zone needs brokers for its partitions, its connections and routed traffic, and the partitions that the
//     balancer would bring there if it had room. It needs at least its minimum.
//  2. What the whole fleet needs beyond the sum, for MIN, its headroom, its connection count, a backlog or the loss
//     of a broker, is dealt evenly.
//  3. A zone whose pools all fail to deliver keeps asking for one more instance. The other zones make up its
//     shortfall, or all of its size if none of its instances serves any more.
//  4. Above MAX, the zones go short by equal numbers.
//
// A zone's minimum is two brokers. It is one if no WAL there is on a volume, and the zone has an on-demand broker that
// will stay. That is one outside the fleet. In a zone that has neither a broker outside the fleet nor a spot pool, it
// is enough that all instances are on demand. Brokers report whether they are. While any zone's minimum is one, the
// cluster must also be able to carry the forecast without its largest broker, at the full capacity of the others.
//
// Spot fallback and the cooldown apply to each zone. A surplus broker stays while another zone waits for launches.
//
// # Offered load
//
// Saturated brokers carry less than clients offer, and more while clients catch up afterwards. From the first poll in
// which a broker is above 92% of its capacity until clients have caught up, the autoscaler therefore estimates what
// is offered:
//
//   - Produced traffic is measured in bytes per second of record timestamps. If brokers take 150 MiB/s while the
//     timestamps advance by 15 s a minute, 600 MiB/s are offered. The estimate stands while the oldest records
//     expire, and is at most ten times the carried traffic.
//   - For consumed traffic, it assumes that each topic is read as often as before the overload. Further reads count
//     once its consumers have caught up.
//
// A backlog is thus not mistaken for demand. Clients need no setting, and a constant offset of their clocks does not
// matter.
//
// If most brokers are saturated, the autoscaler also launches extra brokers, enough to clear the backlog within half
// a lead time of their start. It launches at most a third more brokers than the offered load needs. It keeps the
// extra brokers while clients are behind or a broker has a backlog of uploads, for up to a lead time after the last
// broker was saturated. If connections of the other protocols cause most of the traffic, it launches no extra
// brokers, because those connections move too slowly.
//
// Timestamps show the offered load only if they say when the application had the record. That holds for an
// application that sends from many threads, or that sets event times. Timestamps show nothing in these cases:
//
//   - A single thread waits in send() and lets the client stamp each record.
//   - The timestamps are over 15 minutes from the controller's clock.
//
// When all brokers are saturated and timestamps show nothing, demand is taken to be 1.5 times the estimate, and
// measurements are ignored for half a lead time after new brokers join. That can take several rounds, and a long
// backlog can then cause launches.
//
// A burst whose backlog lasts three polls looks like a step, and so do timestamps that stand still on saturated
// brokers. The instances launched for them are drained after the cooldown.
//
// # Scale-in
//
// A broker is surplus when the others could carry 5% more than the forecast. After the cooldown, the autoscaler
// drains it, waits until it leads no partition and has no pending upload, and terminates its instance. It drains at
// most half of the fleet, rounded up, at a time, and chooses in this order:
//
//  1. on-demand instances;
//  2. those with the fewest connections besides Kafka's;
//  3. those with the fewest partitions.
//
// No broker is drained:
//
//   - after an election, until the new leader has measured for a third of the lead time;
//   - for half a lead time after a failover, or after brokers join an overload whose size timestamps did not show;
//   - while a failover or a move is in progress, uploads are stalled, or the load of a broker or of over 4% of the
//     partitions is unknown;
//   - if it has pinned or offline partitions, or is the last available broker.
//
// Where a pool spans racks, scale-in leaves no broker with a WAL volume alone in its rack, because a cloud volume can
// be recovered only in its zone. The last two leave together or stay. A rack's last broker also stays while a WAL
// there awaits recovery.
//
// # Fleet failures
//
//   - If a fleet broker drains, after a spot interruption notice or for any other reason, a replacement is launched
//     at once if the load needs one and MAX allows. The instance is terminated when it is empty.
//   - If an instance is reclaimed without notice, the provider replaces it, and another broker recovers its WAL.
//   - If a launch waits for a machine, as an unschedulable pod does, it counts as a starting instance for one lead
//     time, and as refused afterwards.
//   - If spot launches are refused, or no instance appears within half a lead time, on-demand instances are launched.
//     The spot request stands, and spot instances replace them when capacity returns.
//   - If no broker with an instance's id serves on that instance, it is replaced after 3 lead times, by on-demand if
//     it was spot, and terminated after 6, one instance per lead time. Repeated failures lengthen both times up to
//     eightfold.
//   - If a broker is down but its instance runs, it is replaced after one lead time. The instance is terminated after
//     6, one instance per lead time, and never before its WAL is recovered.
//   - If the provider fails or takes over 30 s, calls are retried with backoff up to half a lead time, and logged
//     every 5 minutes. Brokers keep serving.
//   - If the controller leader changes, the new leader continues from the provider's desired sizes, so no launch is
//     repeated.
//
// # Invariants
//
//	S1 Bounded      no plan asks for more than Config.Max instances, except for one that replaces an on-demand instance
//	                or one in another zone, or recovers the WALs of a cluster or zone without a live broker
//	S2 DrainFirst   an instance is terminated only if its broker has drained and is empty, or is not live and has no
//	                WAL to recover
//	S3 KnownLoad    no broker is drained while the load is unknown, a failover is in progress or uploads are stalled
//	S4 KeepsBroker  no drain takes the last available broker, a broker with pins or offline partitions, or the fleet
//	                below Config.Min
//	S5 OneTerm      a plan is carried out only by the leader of the term in which it was made
//
// Concurrency: a Planner belongs to one task. A Scaler is safe for concurrent use.
package scale
