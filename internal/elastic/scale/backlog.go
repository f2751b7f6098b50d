package scale

// For a backlog, the fleet has at most one broker more for every brokersPerExtra that the traffic needs. Each further
// one shortens the backlog less, and all of them are surplus afterwards.
const brokersPerExtra = 3

// sizeForBacklog returns how many brokers to launch and to keep so that clients catch up after an overload of most
// brokers. More brokers would not help one that has a hot partition.
//
// The capacity above the target would take several times as long to clear a backlog as the overload lasted. So the
// launches are to clear, within half a lead time, the backlog that will be left when they serve.
func (p *Planner) sizeForBacklog(pack *packing) (launch, keep int) {
	o, traffic, lead := &p.demand.offered, p.demand.forecast.now, p.cfg.Lead
	if !o.widespread || p.mostlyClients() {
		return 0, 0
	}
	needed := pack.size(traffic, p.cfg.Max)
	usable := pack.size(2*traffic, p.cfg.Max) // few partitions cannot use many brokers
	most := min(usable, needed+(needed+len(pack.outside))/brokersPerExtra)
	backlog := o.behind.Seconds()*traffic + o.unread
	if o.uploading || o.significant(backlog, traffic) {
		keep = most
	}
	sendable := o.capacity * lead.Seconds() // until an instance that is launched now serves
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
