package group

// ConsumerDescription is a consumer group as tools see it.
type ConsumerDescription struct {
	State              State
	Epoch, TargetEpoch int32
	Assignor           string
	Members            []DescribedConsumer // by id
}

// DescribedConsumer is a member of a consumer group as tools see it.
type DescribedConsumer struct {
	MemberID, InstanceID string
	ClientID, ClientHost string
	Rack                 string
	Epoch                int32
	Classic              bool // it uses the classic protocol
	Topics               []string
	Regex                string
	Assignment, Target   []TopicPartitions
}

// DescribeConsumer describes a consumer group. It returns NotFound for a group of another type.
func (c *Coordinator) DescribeConsumer(id string) (ConsumerDescription, Kind) {
	g, ok := c.look(id)
	if !ok || g.consumer == nil || isShare(g) {
		return ConsumerDescription{}, NotFound
	}
	return g.consumer.describe(), OK
}

func (cg *consumerGroup) describe() ConsumerDescription {
	c := cg.g.coord
	d := ConsumerDescription{State: cg.state(), Epoch: cg.epoch, TargetEpoch: cg.targetEpoch, Assignor: cg.assignorName()}
	for _, m := range cg.members {
		_, regex := cutPrefix(m.regex)
		d.Members = append(d.Members, DescribedConsumer{
			MemberID: m.id, InstanceID: m.instance, ClientID: m.clientID, ClientHost: m.clientHost, Rack: m.rack,
			Epoch: m.epoch, Classic: m.isClassic(), Topics: m.topics, Regex: regex,
			Assignment: c.catalog.named(m.assigned), Target: c.catalog.named(m.target),
		})
	}
	return d
}

func (cg *consumerGroup) state() State {
	switch {
	case len(cg.members) == 0:
		return Empty
	case cg.share:
		return Stable
	case cg.targetEpoch < cg.epoch:
		return Assigning
	}
	for _, m := range cg.members {
		if m.epoch != cg.epoch || len(m.revoking) > 0 || len(m.assigned) != len(m.target) {
			return Reconciling
		}
	}
	return Stable
}
