package storage_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/broker/internal/testrig/corerig"
)

func TestOwnershipChecks(t *testing.T) {
	checks := []struct {
		name string
		ask  func(*corerig.Broker) bool
	}{
		{"HoldsFence", func(b *corerig.Broker) bool { return b.Storage.HoldsFence(b.Scope) }},
		{"ConfirmOwnership", func(b *corerig.Broker) bool { return b.Storage.ConfirmOwnership(b.Scope) }},
		{"CanServeReads", func(b *corerig.Broker) bool { return b.Storage.CanServeReads() }},
		{"CanRejectOffset", func(b *corerig.Broker) bool { return b.Storage.CanRejectOffset(b.Scope) }},
	}
	cutOff := func(b *corerig.Broker) {
		b.Controllers.Unreachable = true
		b.Lease.ReadLeaseLapsed = true
	}
	// volume and object have the answer of each check on that kind of WAL.
	for _, state := range []struct {
		name           string
		enter          func(*corerig.Broker)
		volume, object string
	}{
		{"healthy", func(*corerig.Broker) {}, "yyyy", "yyyy"},
		{"lease lapsed", func(b *corerig.Broker) { b.Lease.Lapsed = true }, "nnnn", "nnnn"},
		{"cut off from the controllers", cutOff, "yyyy", "yyyy"},
		{"fenced, not taken over yet", (*corerig.Broker).FenceUnseen, "yyyy", "ynyy"},
		{"taken over while its clock stalled", func(b *corerig.Broker) {
			b.TakeOverWAL()
			b.FenceUnseen()
		}, "nnnn", "nnyn"},
		{"taken over and cut off", func(b *corerig.Broker) {
			b.TakeOverWAL()
			cutOff(b)
		}, "nnnn", "nnnn"},
		{"WAL failed", func(b *corerig.Broker) {
			b.TakeOverWAL()
			assert.False(b.T, b.Storage.HoldsFence(b.Scope))
			b.Await("the WAL has failed", func() bool { return b.Storage.Log.Err() != nil })
		}, "nnnn", "nnyn"},
	} {
		answers := map[corerig.WAL]string{corerig.VolumeWAL: state.volume, corerig.ObjectWAL: state.object}
		for _, kind := range corerig.WALs {
			for i, check := range checks {
				corerig.Run(t, state.name+"/"+check.name, kind, func(r *corerig.Rig) {
					b := r.NewBroker().Start()
					state.enter(b)
					assert.Equal(r.T, answers[kind][i] == 'y', check.ask(b))
				})
			}
		}
	}
}
