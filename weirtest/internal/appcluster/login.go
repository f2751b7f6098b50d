package appcluster

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/node"
)

// requireLogin makes a broker's clients of Kafka, MQTT and AMQP log in. The other protocols sign their requests with
// access keys, and their listeners go on accepting any.
func requireLogin(cfg *node.Config, user, password string) {
	security := broker.Security{
		Mechanisms: []broker.Mechanism{broker.Plain, broker.ScramSHA256, broker.ScramSHA512, broker.OAuthBearer},
	}
	l := &cfg.Listeners
	l.Security = security
	l.MQTT[0].Security = security
	l.AMQP[0].Security = security
	l.SASL = broker.SASL{BootstrapUser: user, BootstrapPassword: password, Tokens: anyToken{user}}
	// World.CreateTopic must work whatever ACLs a test creates.
	cfg.Authorization.SuperUsers = "User:ANONYMOUS"
}

// anyToken takes every OAUTHBEARER token for one of a user, because a simulation has no identity provider.
type anyToken struct{ user string }

// Verify implements broker.TokenVerifier.
func (v anyToken) Verify(context.Context, string) (string, time.Time, error) {
	return v.user, time.Now().Add(24 * time.Hour), nil
}

// reportRefusedLogin passes on a broker's log record if that is about a failed login.
func reportRefusedLogin(machine string, r slog.Record, report func(text string)) {
	if r.Message != "authentication failed" {
		return
	}
	for attr := range r.Attrs {
		if attr.Key == "reason" {
			report(fmt.Sprintf("%s has refused a login: %v", strings.TrimSuffix(machine, Domain), attr.Value))
		}
	}
}
