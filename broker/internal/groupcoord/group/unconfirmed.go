package group

// A restore or an accepted loss can drop the record in which a restarted static member replaced its earlier member id.
// The coordinator then stores an id that no process has. Fencing the live process in its favour would end that
// consumer, so such an id fences nobody until a request has come from it. The live process is told that it is unknown,
// joins again and takes the stored member's place.

// DoubtStaticMembers follows NewCoordinator if the log may have lost records.
func (c *Coordinator) DoubtStaticMembers() {
	for _, id := range c.store.Groups() {
		if g := c.groups[id]; g != nil {
			g.doubtStaticMembers()
		}
	}
}

func (g *machine) doubtStaticMembers() {
	g.unconfirmed = map[string]bool{}
	for _, m := range g.members {
		g.unconfirmed[m.id] = m.instance != ""
	}
	if g.consumer != nil {
		for _, m := range g.consumer.members {
			g.unconfirmed[m.id] = m.instance != ""
		}
	}
	if g.streams != nil {
		g.streams.DoubtStaticMembers()
	}
}

// refuseInstance returns the error for a request with an instance id that belongs to the member owner.
func (g *machine) refuseInstance(owner string) Kind {
	if g.unconfirmed[owner] {
		return UnknownMember
	}
	return FencedInstance
}
