package permission

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/tenant"
)

// Permission is what a user of RabbitMQ may do in one virtual host.
type Permission struct {
	User      string `json:"user"`
	VHost     string `json:"vhost"`
	Configure string `json:"configure"`
	Write     string `json:"write"`
	Read      string `json:"read"`
}

// Unrestricted reports whether the user may do everything in the virtual host.
func (p Permission) Unrestricted() bool {
	return MatchesAll(p.Configure) && MatchesAll(p.Write) && MatchesAll(p.Read)
}

// Principal returns the user as ACLs name it.
func (p Permission) Principal() string { return "User:" + p.User }

// Target is where the ACLs will apply.
type Target struct {
	Namespace tenant.Namespace
	// IsQueue and IsExchange report whether AMQP has declared a name in the default virtual host. Any other name there
	// may belong to another protocol, now or later.
	IsQueue, IsExchange func(name string) bool
}

// Translation is the ACLs that come closest to a Permission.
type Translation struct {
	ACLs []acl.Binding
	// Inexact says why they allow more or less than the permission. It is empty if they allow the same.
	Inexact string
}

type translator struct {
	from   Permission
	target Target
	result Translation
}

// Translate returns the ACLs for a permission.
func Translate(p Permission, target Target) Translation {
	if p.User == "" || p.Principal() == acl.WildcardPrincipal || p.Principal() == acl.AnonymousPrincipal {
		return Translation{Inexact: fmt.Sprintf("in an ACL, the name %q does not stand for one user", p.User)}
	}
	t := translator{from: p, target: target}
	configure := t.parse("configure", p.Configure)
	write := t.parse("write", p.Write)
	read := t.parse("read", p.Read)
	t.allow(acl.Create, configure, configure)
	t.allow(acl.Delete, configure, configure)
	t.allow(acl.Read, read, read)
	t.allow(acl.Write, t.writableQueues(configure, write, read), write)
	if !read.coversAll(configure) {
		t.differs("ACLs would let the user purge queues that it may not read, or give them a dead-letter exchange")
	}
	if configure.covers(everything()) {
		// The prefix of a virtual host is also the resource of the virtual host itself.
		itself := selector{text: target.Namespace.Add(queuedef.HostResource(p.VHost))}
		t.add(acl.Deny, acl.Create, itself)
		t.add(acl.Deny, acl.Delete, itself)
	}
	return t.result
}

func (t *translator) differs(why string) { t.result.Inexact = cmp.Or(t.result.Inexact, why) }

func (t *translator) parse(field, pattern string) nameSet {
	set, exact := parsePattern(pattern)
	if !exact {
		t.differs(fmt.Sprintf(
			`an ACL has a name or a prefix, as in ^jobs$ or ^app\., and cannot express the %s pattern %.80q`, field, pattern))
	}
	return set
}

// writableQueues returns the queues on which the user gets Write. In weir that allows both binding a queue and
// publishing to it through the default exchange. In RabbitMQ the first needs write on the queue and read on an
// exchange, and the second needs write on amq.default, whatever the queue.
func (t *translator) writableQueues(configure, write, read nameSet) nameSet {
	publishesToAll := write.covers(selector{text: "amq.default"})
	mayBind := len(read) > 0
	// Through an exchange of its own, a user of RabbitMQ can publish to every queue that it may bind.
	ownsExchange := slices.ContainsFunc(slices.Concat(configure, write, read), func(s selector) bool {
		return !strings.HasPrefix(s.text, "amq.") && configure.covers(s) && write.covers(s) && read.covers(s)
	})
	switch {
	case len(write) == 0 || write.covers(everything()):
	case publishesToAll && !mayBind:
		return nameSet{everything()}
	case !mayBind:
		return nil
	case publishesToAll:
		t.differs("the user may publish to every queue through amq.default but bind only some, and Write allows both")
	case !ownsExchange:
		t.differs("the user may bind queues but not publish to them through amq.default, and Write allows both")
	}
	return write
}

func (t *translator) allow(op acl.Operation, queues, exchanges nameSet) {
	t.allowKind(op, "", queues, t.target.IsQueue)
	t.allowKind(op, queuedef.ExchangePrefix, exchanges, t.target.IsExchange)
}

func (t *translator) allowKind(op acl.Operation, kindPrefix string, names nameSet, isOfKind func(string) bool) {
	for _, s := range names {
		switch {
		case t.from.VHost != queuedef.DefaultHost:
			s.text = queuedef.HostResource(t.from.VHost) + s.text
		case s == everything():
			t.differs("ACLs on all names of the virtual host / would also open Kafka topics and all other virtual hosts")
		case s.prefix || isReserved(s.text) || !t.target.IsQueue(s.text) && !t.target.IsExchange(s.text):
			t.differs(fmt.Sprintf("the virtual host / shares its names with Kafka and the other protocols, "+
				"so ACLs on %.80q could also open their topics", s.text))
		case !isOfKind(s.text):
			continue
		}
		s.text = string(t.target.Namespace) + kindPrefix + s.text
		t.add(acl.Allow, op, s)
	}
}

// isReserved reports whether ACLs would take a name in the default virtual host for something else.
func isReserved(name string) bool {
	return name == acl.Wildcard || name == queuedef.DefaultHost || queuedef.Resource(name) != name ||
		queuedef.HostPrefixOf(name) != "" || tenant.Of(name) != ""
}

func (t *translator) add(permission acl.Permission, op acl.Operation, s selector) {
	pattern := acl.Pattern{Type: acl.Topic, Kind: acl.Literal, Name: s.text}
	switch {
	case s == everything():
		pattern.Name = acl.Wildcard
	case s.prefix:
		pattern.Kind = acl.Prefixed
	}
	if strings.Contains(s.text, "%") {
		t.differs("in an ACL, % can also stand for a period, as it does in RocketMQ's names")
	}
	t.result.ACLs = append(t.result.ACLs, acl.Binding{
		Pattern: pattern, Principal: t.from.Principal(), Host: acl.Wildcard, Operation: op, Permission: permission,
	})
}
