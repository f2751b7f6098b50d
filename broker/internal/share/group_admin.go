package share

import (
	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/broker/internal/delivery"
	"github.com/weirmq/weir/broker/internal/groupcoord"
	groups "github.com/weirmq/weir/broker/internal/groupcoord/group"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

// GroupIDMax bounds the id of a share group, in bytes.
const GroupIDMax = 4096

// DeleteGroupAndState deletes an empty group of any type that this broker coordinates, with its offsets, and returns
// when that is durable. A share group loses its delivery state first, so that a deletion that fails can be retried.
// Errors are a groupcoord.RefusalError or those of package coordinator.
func (s *Service) DeleteGroupAndState(sc *host.Scope, id string) error {
	kind, err := s.Groups.CheckShareGroup(id)
	if err != nil || kind == groups.NonEmpty {
		return groupcoord.AsError(kind, err)
	}
	if kind == groups.OK && s.DeleteGroup(sc, id) != nil {
		return coordinator.ErrNotAvailable
	}
	deleted, err := groupcoord.Ask[groups.DeleteResult](sc, s.Groups, id,
		func(t groups.Token) groups.Event { return groups.Delete{Token: t} })
	return groupcoord.AsError(deleted.Kind, err)
}

// RequireEmptyGroup returns nil if a client may reset or delete the offsets of a share group: this broker coordinates
// it, and it has no members. With create, an unused id becomes such a group.
func (s *Service) RequireEmptyGroup(sc *host.Scope, id string, create bool) error {
	switch {
	case id == "" || len(id) > GroupIDMax:
		return groupcoord.RefusalError{Kind: groups.InvalidGroupID}
	case s.Topics.CatchUp(sc) != nil:
		return coordinator.ErrLoading
	case create:
		return groupcoord.AsError(s.Groups.CreateShareGroup(sc, id))
	}
	return groupcoord.AsError(s.Groups.CheckShareGroup(id))
}

// serveExists responds with one result if this broker coordinates the share group, and none if it does not exist.
func (s *Service) serveExists(_ *host.Scope, _ *rpc.Peer, request []byte) ([]byte, error) {
	c, err := delivery.DecodeCommand(request)
	if err != nil {
		return nil, err
	}
	_, found, err := s.Groups.DescribeShare(c.Group)
	if !found {
		return delivery.EncodeResults(nil), err
	}
	return delivery.EncodeResults(make([]delivery.Result, 1)), nil
}

// Exists asks the coordinator of a share group whether it exists.
func (s *Service) Exists(sc *host.Scope, group string) (bool, error) {
	query := &delivery.Command{Kind: delivery.KindQuery, Group: group}
	found, err := s.State.Call(sc, s.Groups.Locate(group), s.exists, query)
	return len(found) > 0, err
}
