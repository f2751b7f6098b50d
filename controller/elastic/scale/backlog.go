package scale

// To clear a backlog, the fleet gets at most one extra broker for every brokersPerExtra brokers that the traffic needs.
// Each further broker would shorten the backlog less, and all of them are surplus afterwards.
const brokersPerExtra = 3

// sizeForBacklog returns the fleet size to launch up to, and the size to keep, so that clients catch up after an
// overload. Both are 0 unless most brokers were overloaded: more brokers would not help one that has a hot partition.
//
// With only the capacity above the target utilisation, a backlog would take several times as long to clear as the
// overload lasted. So the fleet is sized to clear, within half a lead time (Config.Lead), the backlog that will be left
// when the new brokers begin to serve.
func (p *Planner) sizeForBacklog(pack *packing) (launch, keep int) {
	o, traffic, lead := &p.demand.offered, p.demand.forecast.now, p.cfg.Lead
	if !o.widespread || p.mostlyClients() {
		return 0, 0
	}
	needed := pack.size(traffic, p.cfg.Max)
	usable := pack.size(2*traffic, p.cfg.Max) // few partitions cannot use many brokers
	most := min(usable, needed+(needed+len(pack.outside))/brokersPerExtra)
	backlog := o.behind.Seconds()*traffic + o.unread // bytes that producers and consumers are behind
	if o.uploading || o.significant(backlog, traffic) {
		keep = most
	}
	sendable := o.capacity * lead.Seconds() // bytes that brokers can send until an instance launched now serves
	for _, m := range p.roster.in(starting) {
		sendable += pack.model.Capacity * min(p.roster.absent(m), lead).Seconds()
	}
	left := backlog + traffic*lead.Seconds() - pack.trafficOf(sendable)
	if left <= 0 || p.demand.paused {
		return 0, keep
	}
	// Clients that catch up use all of a broker's capacity, not only the target's share.
	return min(most, pack.size((traffic+left/(lead/2).Seconds())*p.cfg.Target, p.cfg.Max)), keep
}
