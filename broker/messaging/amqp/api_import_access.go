package amqp

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/messaging/amqp/permission"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
)

// plannedACLBytes is the memory of an ACL in a plan and in the command that stores it, besides its text.
const plannedACLBytes = 256

type userDefinition struct {
	Name     string  `json:"name"`
	Password string  `json:"password"`
	Hash     *string `json:"password_hash"`
	Tags     tagList `json:"tags"`
	Limits   anyJSON `json:"limits"`
}

// anyJSON records only whether a value has any content.
type anyJSON bool

func (a *anyJSON) UnmarshalJSON(text []byte) error {
	*a = anyJSON(!isEmptyJSON(text))
	return nil
}

// grantee is a user in a virtual host. RabbitMQ keeps one permission for each.
type grantee struct{ user, vhost string }

// accessPlan is the part of an import that concerns users and their rights.
type accessPlan struct {
	plan *importPlan

	enforced bool
	stored   map[string][]acl.Binding // by principal
	pending  map[grantee]int          // how many permissions of each are yet to be checked
	// limited has those whose routing keys a topic permission limits. If one is unreadable, it may limit anybody.
	limited    map[grantee]bool
	allLimited bool

	acls []acl.Binding // to create
}

// check must follow that of the virtual hosts, queues and exchanges.
func (a *accessPlan) check() {
	checkEach(a.plan, "users", a.addUser)
	if isList(a.plan.section("permissions")) {
		a.loadACLs()
		a.countPermissions()
		a.findLimited()
	}
	checkEach(a.plan, "permissions", a.addPermission)
	checkEach(a.plan, "topic_permissions", checkTopicPermission)
}

// addUser accepts only a user of whom there is nothing to store: one that logs in with a certificate or a token.
func (a *accessPlan) addUser(d *userDefinition) error {
	if !isName(d.Name) || !isPrintable(d.Name) {
		return precondition("a user needs a name of printable characters")
	}
	var missing []string
	if d.Password != "" || d.Hash == nil || *d.Hash != "" {
		missing = append(missing, "passwords cannot be imported, so set it with weir user set")
		a.plan.suggest(&a.plan.report.Commands, permission.UserCommands(d.Name, a.plan.k.client.Namespace))
	}
	if d.Name == "guest" && len(missing) > 0 {
		missing = append(missing, "weir lets guest log in from any machine, so give it a secret password")
	}
	if len(d.Tags) > 0 {
		missing = append(missing, fmt.Sprintf("the tags %.40q grant nothing, so use weir acl", []string(d.Tags)))
	}
	if d.Limits {
		missing = append(missing, "a user has no limits, so use those of a tenant")
	}
	if len(missing) > 0 {
		return precondition("%s", strings.Join(missing, "; "))
	}
	return nil
}

func checkTopicPermission(d *permission.Permission) error {
	if permission.MatchesAll(d.Write) && permission.MatchesAll(d.Read) {
		return nil
	}
	return precondition("ACLs cannot limit routing keys; give the user an exchange of its own")
}

func (a *accessPlan) loadACLs() {
	stored, disabled := a.plan.k.s.deps.Gateway.Access.ACLs.List()
	a.enforced = disabled == nil
	a.stored = map[string][]acl.Binding{}
	if !a.mayCreateACLs() {
		return
	}
	for _, b := range stored {
		a.stored[b.Principal] = append(a.stored[b.Principal], b)
	}
}

func (a *accessPlan) mayCreateACLs() bool {
	return a.plan.k.client.Permissions().May(acl.Alter, acl.Cluster, acl.ClusterName)
}

func (a *accessPlan) countPermissions() {
	a.pending = map[grantee]int{}
	for _, text := range members(a.plan.sections["permissions"]) {
		var d permission.Permission
		_ = decodeJSON(text, &d) // even a malformed one replaces those before it
		a.plan.charge(plannedACLBytes)
		if a.plan.failure != nil {
			return
		}
		a.pending[grantee{d.User, d.VHost}]++
	}
}

// findLimited reads the topic permissions even if the request skips them, because ACLs without them would grant more.
func (a *accessPlan) findLimited() {
	a.limited = map[grantee]bool{}
	list := a.plan.sections["topic_permissions"]
	a.allLimited = !isList(list) && !isEmptyJSON(list)
	for _, text := range members(list) {
		var d permission.Permission
		err := decodeJSON(text, &d)
		who := grantee{d.User, d.VHost}
		switch {
		case err != nil || d.User == "" || d.VHost == "":
			a.allLimited = true
		case a.pending[who] > 0 && checkTopicPermission(&d) != nil:
			a.limited[who] = true
		}
	}
}

func (a *accessPlan) addPermission(d *permission.Permission) error {
	p := a.plan
	who := grantee{d.User, d.VHost}
	a.pending[who]--
	t, err := p.enter(d.VHost)
	switch {
	case err != nil:
		return err
	case p.view.Canonical(d.VHost) != t.vhost.Name:
		return precondition("it is for another virtual host; import permissions at /api/definitions")
	case a.pending[who] > 0: // as in RabbitMQ, the last one counts
		return nil
	case a.limited[who] || a.allLimited:
		return precondition("ACLs would grant more, because they cannot express the user's topic permissions")
	case !a.enforced && d.Unrestricted():
		p.remark("this broker enforces no ACLs, so every user may do everything; import again once it runs with --acls")
		return nil
	case !a.enforced:
		return precondition("this broker enforces no ACLs; import again once it runs with --acls")
	}
	d.VHost = t.vhost.Name
	translation := permission.Translate(*d, a.targetIn(t))
	translation.ACLs = a.sparingHeldRights(d.Principal(), translation.ACLs)
	if err := a.checkTranslation(d, translation); err != nil {
		p.suggest(&p.report.CommandsToReview, translation.Commands())
		return err
	}
	for _, b := range translation.ACLs {
		if !slices.Contains(a.stored[b.Principal], b) {
			p.charge(plannedACLBytes + 2*int64(len(b.Name)+len(b.Principal)))
			a.acls = append(a.acls, b)
		}
	}
	a.remarkOnOtherGrants(d, translation.ACLs)
	return nil
}

func (a *accessPlan) targetIn(t *topology) permission.Target {
	p := a.plan
	return permission.Target{
		Namespace: p.k.client.Namespace,
		IsQueue: func(name string) bool {
			info, err := lookUpOnce(p, p.queues, t, name, t.lookUp)
			return err == nil && info.Attributes[typeAttribute] != ""
		},
		IsExchange: func(name string) bool {
			routing, err := lookUpOnce(p, p.exchanges, t, name, t.findExchange)
			return err == nil && routing.Type != ""
		},
	}
}

// sparingHeldRights drops the denials that would take away a right which the user has already.
func (a *accessPlan) sparingHeldRights(principal string, acls []acl.Binding) []acl.Binding {
	held := acl.New(slices.Concat(a.stored[principal], a.stored[acl.WildcardPrincipal]), false)
	return slices.DeleteFunc(acls, func(b acl.Binding) bool {
		return b.Permission == acl.Deny && held.Allowed(acl.Client{Principal: principal}, b.Type, b.Name).Has(b.Operation)
	})
}

func (a *accessPlan) checkTranslation(d *permission.Permission, translation permission.Translation) error {
	k := a.plan.k
	control := k.s.deps.Gateway.Access
	if translation.Inexact != "" {
		return precondition("%s", translation.Inexact)
	}
	if err := k.client.Authorize("ImportDefinitions", acl.Alter, acl.Cluster, acl.ClusterName); err != nil {
		return err
	}
	if control.Tenants.Table().Member(d.Principal()).Tenant != nil {
		return precondition("the user belongs to a tenant, and cannot reach this virtual host")
	}
	for _, b := range translation.ACLs {
		if err := control.ACLs.Validate(b); err != nil {
			return precondition("%v", err)
		}
	}
	return nil
}

// remarkOnOtherGrants points out that an import deletes no ACL, whereas in RabbitMQ a permission replaces the old one.
func (a *accessPlan) remarkOnOtherGrants(d *permission.Permission, wanted []acl.Binding) {
	for _, b := range a.stored[d.Principal()] {
		prefix := queuedef.HostPrefixOf(strings.TrimPrefix(b.Name, queuedef.ExchangePrefix))
		inHost := b.Name == acl.Wildcard || cmp.Or(prefix, queuedef.DefaultHost) == queuedef.HostResource(d.VHost)
		if inHost && b.Type == acl.Topic && b.Permission == acl.Allow && !slices.Contains(wanted, b) {
			a.plan.remark(fmt.Sprintf("the user %q keeps other ACLs in the virtual host %q; see weir acl list", d.User, d.VHost))
			return
		}
	}
}

func (a *accessPlan) apply() error {
	k := a.plan.k
	// Denials go first, so that an import which stops halfway has granted nothing without its limits.
	slices.SortStableFunc(a.acls, func(x, y acl.Binding) int { return cmp.Compare(x.Permission, y.Permission) })
	for part := range slices.Chunk(a.acls, access.ACLChangesMax) {
		if !a.mayCreateACLs() {
			return errors.New("the user has lost Alter on the cluster")
		}
		change, err := k.s.deps.Gateway.Access.ACLs.BeginChange(k.sc, k.client, len(part))
		if err != nil {
			return err
		}
		if err := change.Create(k.sc, part); err != nil {
			return err
		}
	}
	return nil
}
