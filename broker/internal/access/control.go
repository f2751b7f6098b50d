package access

import (
	"strings"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/access/quota"
	"github.com/weirmq/weir/broker/internal/access/sasl"
	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/stats"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/internal/host"
)

// Anonymous is the principal of a client that has not authenticated.
const Anonymous = acl.AnonymousPrincipal

// Config is the access part of broker.Config.
type Config struct {
	Authorization Authorization
	SASL          sasl.Config
	ClientMemory  *clientmem.Pool // nil = no limit
}

// Deps are the parts of the broker that a Control uses.
type Deps struct {
	Supervisor *supervisor.Supervisor
	Member     *session.Member
	Topics     *replica.Topics
	Admin      *admin.Admin
	Counters   *stats.Counters
}

// Control is one broker's access control.
type Control struct {
	ACLs    ACLs
	Quotas  Quotas
	Users   Users
	Keys    Keys
	Tenants Tenants

	deps    Deps
	watches watches
}

// New returns a Control. Logins need Users.Start first.
func New(deps Deps, cfg Config) *Control {
	h := deps.Supervisor.Host
	c := &Control{
		deps: deps,
		ACLs: ACLs{
			deps: deps, cfg: cfg.Authorization, superUsers: cfg.Authorization.SuperUserList(),
			denials: stats.LogLimiter{Lines: 20, Interval: 10 * time.Second},
			namesOf: func(topic string) acl.Names { return acl.Names{Typed: topic} },
		},
		Quotas: Quotas{deps: deps},
		Users:  Users{deps: deps, cfg: cfg, failures: stats.LogLimiter{Lines: 10, Interval: time.Second}},
		Keys:   Keys{deps: deps, root: cfg.SASL.AccessKeyRoot},
	}
	c.Tenants.deps, c.Tenants.acls, c.ACLs.tenants = deps, &c.ACLs, &c.Tenants
	c.watches.init(deps.Supervisor)
	c.ACLs.watches = &c.watches
	c.Keys.mu.Init(h)
	c.Keys.index.Store(&keyIndex{})
	c.ACLs.mu.Init(h)
	c.Quotas.mu.Init(h)
	c.Quotas.ledger.Memory = cfg.ClientMemory.Share(clientmem.Quotas, 0)
	c.Quotas.table.Store(&quota.Table{})
	return c
}

// CatchUp makes the next decisions see every change that was confirmed before. If the controllers do not respond, the
// decisions use the metadata that this broker has.
func (c *Control) CatchUp(sc *host.Scope) {
	if c.deps.Topics.CatchUp(sc) == nil {
		c.ACLs.refresh()
	}
}

// Identity says who sent a request, and to which listener.
type Identity struct {
	Principal string // such as "User:alice"
	Host      string // the IP address, without a port or brackets
	Listener  string
	ID        string // the name that the client gives itself, for quotas by client id; may be empty
	// Namespace is that of the user's tenant when it logged in. Front ends pass stored names to Permissions.
	Namespace tenant.Namespace

	stored bool   // the user had stored credentials at the login, so deleting the user revokes the client
	key    string // the id of the access key that it has signed with, if any
}

// User returns the principal without its type, as quotas name it.
func (id Identity) User() string {
	_, user, _ := strings.Cut(id.Principal, ":")
	return user
}

// HasStoredUser reports whether deleting the user revokes the client. A token or a certificate needs no stored user.
func (id Identity) HasStoredUser() bool { return id.stored }

// Client is an Identity under one broker's access control. The Identity is immutable: a login returns another Client,
// so that each request keeps the one that it was read under.
type Client struct {
	Identity
	control *Control
	limits  atomic.Pointer[resolvedLimits]
	// password is Users.passwordVersion at the login, or 0 if the client has not logged in with a password.
	password uint64
}

// HasOldPassword reports whether the user's password has been set since the client logged in with one.
func (c *Client) HasOldPassword() bool {
	return c.password != 0 && c.password != c.control.Users.passwordVersion(c.User())
}

// Client returns the client with an identity that the caller has verified.
func (c *Control) Client(id Identity) *Client { return &Client{Identity: id, control: c} }

// Absent rebuilds a client that is no longer connected, from what was recorded of its Identity and HasStoredUser. It is
// for authorizing work that the client has left behind, such as an MQTT will.
func (c *Control) Absent(id Identity, storedUser bool) *Client {
	id.stored = storedUser
	return c.Client(id)
}

// Unauthenticated returns the anonymous client at an address, which is "host:port".
func (c *Control) Unauthenticated(addr, listener string) *Client {
	ip, _, _ := host.SplitAddress(addr)
	return c.Client(Identity{Principal: Anonymous, Host: ip, Listener: listener})
}

// As returns the same client as a user whom the caller has authenticated.
func (c *Client) As(user string) *Client {
	id := c.Identity
	id.Principal = "User:" + user
	id.Namespace = c.control.Tenants.Current().Member(id.Principal).Namespace()
	id.stored = c.control.Users.exists(user)
	return c.control.Client(id)
}

// WithKey returns the same client as the user of an access key, whose signature the caller verifies.
func (c *Client) WithKey(user, keyID string) *Client {
	if c.key == keyID {
		return c
	}
	signer := c.As(user)
	signer.key = keyID
	return signer
}

// WithID returns the same client with the name that it gives itself.
func (c *Client) WithID(name string) *Client {
	id := c.Identity
	id.ID = name
	named := c.control.Client(id)
	named.password = c.password
	return named
}
