package amqp_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/messaging/policy"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/internal/host"
)

func policySpec(t *testing.T, applyTo, pattern, keys string) policy.Spec {
	spec := policy.Spec{ApplyTo: applyTo, Pattern: pattern}
	assert.NoError(t, json.Unmarshal([]byte("{"+keys+"}"), &spec.Definition))
	return spec
}

func asAnn(g *testrig.ACLCluster, call func(bus.Client, *host.Scope)) {
	g.WithClients(func(s testrig.ACLClients) { s.AsAnn(call) })
}

func TestAPolicyNeedsRightsOnAllThatItCanReach(t *testing.T) {
	const limit = `"max-length":1`
	g := testrig.NewACLCluster(t)
	g.ReplaceRules("allow ann TOPIC ann.…", "allow ann TOPIC one", "allow ann TOPIC exchange:ann.x…",
		"deny ann TOPIC ann.secret", "allow ann TOPIC vhost-eu.shop--…")
	for _, c := range []struct {
		vhost, applyTo, pattern, keys string
		operator, allowed             bool
	}{
		{"/", "queues", `^ann\.jobs`, limit, false, true},
		{"/", "queues", `^one$`, limit, false, true},
		{"/", "queues", `^one`, limit, false, false},
		{"/", "queues", `ann\.jobs`, limit, false, false},
		{"/", "queues", `^ann\.jobs|bob`, limit, false, false},
		{"/", "queues", `(?i)^ann\.jobs`, limit, false, false},
		{"/", "queues", `^ann\.`, limit, false, false},
		{"/", "queues", `^exchange:ann\.x`, limit, false, false},
		{"/", "all", `^ann\.jobs`, limit, false, false},
		{"/", "queues", `^ann\.jobs`, limit, true, false},
		{"/", "queues", `^ann\.jobs`, `"dead-letter-exchange":"ann.x"`, false, true},
		{"/", "queues", `^ann\.jobs`, `"dead-letter-exchange":"bob"`, false, false},
		{"/", "queues", `^ann\.jobs`, `"dead-letter-exchange":""`, false, false},
		{"/", "queues", `^ann\.jobs`, `"dead-letter-routing-key":"bob"`, false, false},
		{"/", "exchanges", `^ann\.x`, `"alternate-exchange":"ann.x2"`, false, true},
		{"/", "exchanges", `^ann\.x`, `"alternate-exchange":"bob"`, false, false},
		{"eu.shop", "queues", `.*`, limit, true, true},
		{"eu-shop", "queues", `.*`, limit, false, false},
	} {
		asAnn(g, func(client bus.Client, sc *host.Scope) {
			hosts := bus.Hosts(client).DryRun()
			policies := hosts.Enter(bus.VirtualHost{Name: c.vhost}).Policies()
			_, err := policies.Put(sc, c.operator, "p", policySpec(t, c.applyTo, c.pattern, c.keys))
			if c.allowed {
				assert.NoError(t, err, "%+v", c)
			} else {
				assert.ErrorIs(t, err, bus.ErrDenied, "%+v", c)
			}
			assert.Empty(t, policies.List(c.operator))
		})
	}
}

func TestAPolicyIsLoggedAndKeptFromUsersWithLessReach(t *testing.T) {
	g := testrig.NewACLCluster(t)
	g.ReplaceRules("allow ann TOPIC *")
	asAnn(g, func(c bus.Client, sc *host.Scope) {
		assert.NoError(t, testrig.ErrorOf(c.Policies().Put(sc, false, "p", policySpec(t, "all", "", toDeadQueue))))
		assert.Len(t, c.Policies().List(false), 1)
	})
	assert.Regexp(t, `dead-letter-routing-key.*User:ann.*PutPolicy`, g.Changes[len(g.Changes)-1])
	g.ReplaceRules("allow ann TOPIC ann…")
	asAnn(g, func(c bus.Client, sc *host.Scope) {
		own := policySpec(t, "queues", "^ann", `"max-length":1`)
		assert.Empty(t, c.Policies().List(false))
		assert.ErrorIs(t, testrig.ErrorOf(c.Policies().Put(sc, false, "p", own)), bus.ErrDenied)
		assert.ErrorIs(t, c.Policies().Delete(sc, false, "p"), bus.ErrDenied)
		assert.NoError(t, testrig.ErrorOf(c.Policies().Put(sc, false, "own", own)))
	})
}
