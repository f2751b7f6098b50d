package groupcoord

import (
	"github.com/weirmq/weir/broker/internal/groupcoord/group"
	"github.com/weirmq/weir/internal/host"
)

// DescribeShare is Describe for share groups.
func (gs *Groups) DescribeShare(id string) (d group.ConsumerDescription, found bool, err error) {
	var kind group.Kind
	err = gs.read(id, func(c *group.Coordinator) { d, kind = c.DescribeShare(id) })
	return d, err == nil && kind == group.OK, err
}

// CheckShareGroup returns group.OK if id is a share group without members, group.NonEmpty if it has members, and
// group.NotFound if there is no such share group. Only the group's coordinator can tell.
func (gs *Groups) CheckShareGroup(id string) (group.Kind, error) {
	switch d, found, err := gs.DescribeShare(id); {
	case !found:
		return group.NotFound, err
	case len(d.Members) > 0:
		return group.NonEmpty, nil
	}
	return group.OK, nil
}

// CreateShareGroup is CheckShareGroup, but first creates an empty share group, durably, if the id is unused.
func (gs *Groups) CreateShareGroup(sc *host.Scope, id string) (group.Kind, error) {
	r, err := Ask[group.CreateShareResult](sc, gs, id,
		func(t group.Token) group.Event { return group.CreateShare{Token: t} })
	return r.Kind, err
}
