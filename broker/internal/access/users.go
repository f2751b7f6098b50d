package access

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/internal/access/sasl"
	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/stats"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

const (
	userNameBytesMax = 1024
	// UserChangesMax bounds the changes of one call of Users.Alter, and keeps its metadata command below 1 MiB.
	UserChangesMax = 200
)

// errBootstrapUser prevents a replaced password from working again: the bootstrap password is valid for as long as its
// user has no stored credential.
var errBootstrapUser = replica.Explain(ErrCredential, "deleting the last credential of the bootstrap user would make "+
	"its bootstrap password valid again; first remove --sasl-bootstrap-user from every broker, and restart them")

// Users is the cluster's users, and what their logins on this broker share.
type Users struct {
	deps          Deps
	cfg           Config
	authenticator *sasl.Authenticator
	failures      stats.LogLimiter
}

// Start enables logins. The broker must have joined its cluster.
func (u *Users) Start() (err error) {
	u.authenticator, err = sasl.New(u.deps.Supervisor.Host, u.cfg.SASL, u.deps.Member.ClusterID[:], u.Settings)
	if err != nil {
		return err
	}
	u.authenticator.SetCacheMemory(u.cfg.ClientMemory.Share(clientmem.Passwords, 0))
	return nil
}

// VerifiesTokens reports whether listeners can offer OAUTHBEARER.
func (u *Users) VerifiesTokens() bool { return u.cfg.SASL.Tokens != nil }

// Settings returns what is stored of a user, or nothing if the user does not exist.
func (u *Users) Settings(user string) (settings []metadata.Config) {
	u.deps.Member.Meta.Read(func(state *metadata.State) { settings = state.Entities().Get(sasl.UserKind, user) })
	return settings
}

func (u *Users) exists(user string) bool {
	return user == u.cfg.SASL.BootstrapUser || len(u.Settings(user)) > 0
}

// passwordVersion changes whenever the user's password is set, because each credential has a new salt.
func (u *Users) passwordVersion(user string) uint64 {
	sum := fnv.New64a()
	for _, setting := range u.Settings(user) {
		if !strings.HasPrefix(setting.Key, keySetting) {
			_, _ = sum.Write([]byte(setting.Value)) // a hash does not fail
		}
	}
	return sum.Sum64()
}

// Credentials returns the credentials that a user can log in with. Before Start it returns none.
func (u *Users) Credentials(user string) []sasl.Credential {
	if u.authenticator == nil {
		return nil
	}
	return u.authenticator.CredentialsOf(user)
}

// UserChange is what one request does to one user. It is applied as a whole or not at all.
type UserChange struct {
	Name string
	Err  error // the first problem, or the outcome after Users.Alter

	settings []metadata.Config // an empty value deletes the credential
	addsKey  bool
}

// NewUserChange returns an empty change, which has an error if no user can have that name.
func NewUserChange(name string) *UserChange {
	c := &UserChange{Name: name}
	if name == "" || len(name) > userNameBytesMax {
		c.Err = replica.Explain(ErrCredential, fmt.Sprintf("a user name must have 1 to %d bytes", userNameBytesMax))
	}
	return c
}

// Reject fails the change, unless it has failed already.
func (c *UserChange) Reject(err error) { c.Err = cmp.Or(c.Err, err) }

// Delete removes the credential of a mechanism.
func (c *UserChange) Delete(m sasl.Mechanism) { c.add(metadata.Config{Key: string(m)}) }

// Set stores a SCRAM credential.
func (c *UserChange) Set(m sasl.Mechanism, iterations int, salt, saltedPassword []byte) {
	credential, err := sasl.NewCredential(m, iterations, salt, saltedPassword)
	c.add(metadata.Config{Key: string(m), Value: credential.Setting().Value})
	if err != nil {
		c.Reject(replica.Explain(ErrCredential, err.Error()))
	}
}

func (c *UserChange) add(setting metadata.Config) {
	if settingIndex(c.settings, setting.Key) >= 0 {
		c.Reject(replica.Explain(ErrDuplicateCredential, "the request alters the same credential twice"))
	}
	if c.Err == nil {
		c.settings = append(c.settings, setting)
	}
}

// describe names the credentials and access keys, without their values.
func (c *UserChange) describe() string {
	var parts []string
	for _, setting := range c.settings {
		verb := "set "
		if setting.Value == "" {
			verb = "delete "
		}
		parts = append(parts, verb+setting.Key)
	}
	return strings.Join(parts, ", ")
}

func settingIndex(settings []metadata.Config, key string) int {
	return slices.IndexFunc(settings, func(c metadata.Config) bool { return c.Key == key })
}

// applyTo returns the user's new settings, or rejects the change.
func (c *UserChange) applyTo(stored []metadata.Config) []metadata.Config {
	next := slices.Clone(stored)
	for _, setting := range c.settings {
		if i := settingIndex(next, setting.Key); i >= 0 {
			next = slices.Delete(next, i, i+1)
		} else if setting.Value == "" {
			c.Reject(replica.Explain(ErrNoCredential, "the user has no "+setting.Key+" credential"))
		}
		if setting.Value != "" {
			next = append(next, setting)
		}
	}
	slices.SortFunc(next, func(a, b metadata.Config) int { return cmp.Compare(a.Key, b.Key) })
	return c.limitKeys(next)
}

// Alter stores the changes that have no error in one command, and sets the outcome of each. Open connections keep
// their sessions unless their user is deleted. It does not authorize the client.
func (u *Users) Alter(sc *host.Scope, by *Client, changes []*UserChange) {
	err := u.deps.Admin.AlterEntities(sc, func(table *metadata.Entities) (list []*metadatapb.Entity, _ error) {
		for _, c := range changes {
			next := c.applyTo(table.Get(sasl.UserKind, c.Name))
			if len(next) == 0 && c.Name == u.cfg.SASL.BootstrapUser {
				c.Reject(errBootstrapUser)
			}
			if c.Err == nil {
				list = append(list, metadata.NewEntity(sasl.UserKind, c.Name, next))
			}
		}
		return list, nil
	})
	for _, c := range changes {
		c.Reject(err)
		by.LogChange(Change{"AlterUser", c.Name, c.describe()}, c.Err)
	}
}
