package broker

import (
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/weirmq/weir/broker/console"
	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/access/sasl"
	"github.com/weirmq/weir/broker/internal/frontend"
	"github.com/weirmq/weir/internal/host"
)

const consoleListener = "console" // in log lines

// consoleCall is a console.Call in progress.
type consoleCall struct {
	*console.Call
	b          *Broker
	mechanisms []sasl.Mechanism // of the Kafka listeners that require no certificate
}

// ConsoleCall serves a user of the web console.
func (b *Broker) ConsoleCall(sc *host.Scope, call *console.Call) *console.Result {
	c, mode := consoleCall{Call: call, b: b}, console.ModeOpen
	for _, l := range append([]Listener{{Security: b.cfg.Listeners.Security}}, b.cfg.Listeners.More...) {
		if !l.Security.RequiresCertificate { // or else a password alone would be enough
			c.mechanisms = append(c.mechanisms, l.Security.Mechanisms...)
		}
		if l.Security.ClientCertificates {
			mode = console.ModeCertificates
		}
	}
	if len(c.mechanisms) > 0 {
		mode = console.ModeLogin
	}
	required := console.ModeOpen
	if c.User != "" || c.Op == console.OpLogin {
		required = console.ModeLogin
	}
	switch {
	case c.Op == console.OpMode:
		return &console.Result{Mode: mode}
	case !b.gateway.AwaitAccepting(sc):
		return console.Failed(console.FailedUnserved, "broker %d is starting or stopping; try again", b.member.NodeID)
	case b.gateway.Suspended():
		return console.Failed(console.FailedUnserved, "broker %d has lost contact with its cluster", b.member.NodeID)
	case mode != required:
		return console.Failed(console.FailedUnserved,
			"broker %d authenticates clients differently; give every broker the same listeners", b.member.NodeID)
	}
	return c.serve(sc)
}

func (c consoleCall) serve(sc *host.Scope) *console.Result {
	client := c.b.gateway.Access.Unauthenticated(c.Client, consoleListener)
	if c.Op == console.OpLogin {
		return c.login(sc, client)
	}
	if c.User != "" {
		client = client.As(c.User)
	}
	if err := client.CheckStanding(); err != nil {
		return console.Failed(console.FailedLogin, "%v", err)
	}
	switch c.Op {
	case console.OpCheck:
		return &console.Result{Account: c.account(client)}
	case console.OpKafka:
		return c.exchange(sc)
	case console.OpQueues:
		return c.queues(sc, client)
	default:
		return console.Failed(console.FailedInvalid, "unknown operation %.40q", c.Op)
	}
}

func (c consoleCall) login(sc *host.Scope, client *access.Client) *console.Result {
	sc, cancel := sc.Child(c.b.sup.Host.Now().Add(access.LoginTimeout))
	defer cancel()
	before := c.account(client.As(c.User))
	session, err := frontend.LoginWith(sc, client, c.mechanisms, c.User, []byte(c.Password))
	if err != nil {
		c.b.gateway.Access.Users.LogLoginFailure(c.Client, consoleListener, err)
		if errors.Is(err, sasl.ErrBusy) {
			return console.Failed(console.FailedUnavailable, "%v; try again", sasl.ErrBusy)
		}
		return console.Failed(console.FailedLogin, "%v", sasl.ErrCredentials)
	}
	if err := session.Client.CheckStanding(); err != nil {
		return console.Failed(console.FailedLogin, "%v", err)
	}
	account := c.account(session.Client)
	if account.User == c.User { // the password may have changed while it was verified
		account.Stamp = before.Stamp
	}
	account.Lifetime = session.Lifetime
	return &console.Result{Account: account}
}

func (c consoleCall) account(client *access.Client) console.Account {
	stamp := []byte(client.Namespace)
	for _, credential := range c.b.gateway.Access.Users.Credentials(client.User()) {
		stamp = append(stamp, credential.Setting().Value...)
	}
	return console.Account{
		User: client.User(), Tenant: client.Namespace.Name(), Stamp: fmt.Sprintf("%x", sha256.Sum256(stamp)),
		Operator: client.Permissions().May(acl.Describe, acl.Cluster, acl.ClusterName),
	}
}

func (c consoleCall) exchange(sc *host.Scope) *console.Result {
	frame, err := c.b.gateway.Exchange(sc, host.Peer{Addr: c.Client, Name: c.User}, c.Frame, console.ResultBytesMax)
	switch {
	case errors.Is(err, frontend.ErrResponseTooLarge):
		return console.Failed(console.FailedTooLarge,
			"the response exceeds the console's limit of %d MiB; use the weir command", console.ResultBytesMax>>20)
	case errors.Is(err, frontend.ErrNoResponse):
		return console.Failed(console.FailedUnavailable,
			"broker %d closed the connection, as it does at a connection limit; its log has the reason", c.b.member.NodeID)
	case err != nil:
		return console.Failed(console.FailedUnavailable, "broker %d did not respond in time; try again", c.b.member.NodeID)
	}
	return &console.Result{Frame: frame}
}

// queues differs from manage.ListQueues in that it sorts by any column.
func (c consoleCall) queues(sc *host.Scope, client *access.Client) *console.Result {
	rows, err := c.b.manager.Queues(sc, client)
	if err != nil {
		return console.Failed(console.FailedUnavailable, "%v", err)
	}
	page, err := console.Select(rows, c.Query)
	if err != nil {
		return console.Failed(console.FailedInvalid, "%v", err)
	}
	c.b.manager.Count(sc, client, page.Rows)
	return &console.Result{Queues: page}
}
