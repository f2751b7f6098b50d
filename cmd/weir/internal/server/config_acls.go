package server

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host"
)

// aclSettings are the server settings for authorization.
type aclSettings struct {
	optionalSteps

	broker.Authorization
}

func (s *aclSettings) flags(f *pflag.FlagSet) {
	f.BoolVar(&s.Enabled, "acls", false, "enforce Kafka ACLs; requires --acl-super-users")
	f.StringVar(&s.SuperUsers, "acl-super-users", "",
		"PRINCIPALS that ACLs do not restrict, separated by semicolons, such as 'User:admin;User:ops'")
	f.BoolVar(&s.AllowIfNoACL, "acl-allow-if-no-acl", false, "let everyone access the resources that no ACL matches")
	f.BoolVar(&s.IgnoreStored, "acl-ignore-stored", false,
		"allow everything although the cluster stores ACLs, which a broker without --acls otherwise enforces")
}

func (s *aclSettings) validate(*serverConfig) error {
	users := s.SuperUserList()
	switch {
	case s.Enabled && s.IgnoreStored:
		return errors.New("--acls and --acl-ignore-stored contradict each other; remove one")
	case s.Enabled && len(users) == 0:
		return errors.New("--acls needs --acl-super-users, such as User:admin, so that someone can always manage ACLs")
	case !s.Enabled && (len(users) > 0 || s.AllowIfNoACL):
		return errors.New("--acl-super-users and --acl-allow-if-no-acl need --acls")
	}
	for _, user := range users {
		switch name, ok := strings.CutPrefix(user, "User:"); {
		case !ok || name == "" || name == "*":
			return fmt.Errorf("--acl-super-users %q: name each principal as User:NAME, without wildcards", user)
		case strings.Contains(name, ",User:"):
			return fmt.Errorf("--acl-super-users %q: separate principals with semicolons, not commas", user)
		}
	}
	return nil
}

func (s *aclSettings) apply(_ host.Host, _ *serverConfig, cfg *node.Config) error {
	cfg.Authorization = s.Authorization
	return nil
}
