package storage

import (
	"github.com/weirmq/weir/controller/custody"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

// passOn offers a WAL whose volume or store this broker lacks to the brokers that custody names, and reports whether
// one of them has it now. A volume may lie on a disk that only its creator's machine has, and a WAL store may be
// configured on some brokers only.
func (r *recovery) passOn(sc *host.Scope) bool {
	var view *custody.View
	var site custody.Site
	r.rc.meta.Read(func(s *metadata.State) {
		view = custody.ViewOf(s)
		site = custody.SiteOf(s, &r.w)
	})
	for _, to := range view.PassOn(r.rc.member.NodeID, site) {
		if r.handTo(sc, to) {
			return true
		}
	}
	return false
}

// handTo assigns the WAL to another broker, and reports whether it did.
func (r *recovery) handTo(sc *host.Scope, to custody.Epoch) bool {
	res, err := r.rc.member.Repeating.Propose(sc, metadata.NewCommand(&metadatapb.AssignRecoverer{
		Wal: r.w.ID[:], Broker: to.Broker, Epoch: to.Epoch, Replaces: r.w.Generation,
	}))
	if err != nil || res.GetRefusal() != metadatapb.Refusal_REFUSAL_NONE {
		return false
	}
	probe.Hit(probe.BrokerRecoveryHandedBack)
	r.rc.h.Log().Info("WAL recovery reassigned to a broker that can read the WAL", "wal", r.w.ID.String(),
		"broker", to.Broker)
	return true
}
