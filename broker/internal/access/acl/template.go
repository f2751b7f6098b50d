package acl

import (
	"errors"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/tenant"
)

// This file matches ACLs for MQTT. A template is a resource name such as mqtt:dev/%u/+/#, with MQTT's wildcards or with
// variables: %u stands for the user name and %c for the client id. Its head is the text before the first of those. A
// level is the text between two slashes.

// MQTTPrefix begins the resource of an MQTT topic or client identifier, after the prefix of its tenant.
const MQTTPrefix = "mqtt:"

// The parts of a template that stand for other text.
const (
	oneLevel, allLevels = "+", "#"
	userName, clientID  = "%u", "%c"
)

// template is an MQTT resource name with wildcards or variables.
type template struct {
	root     string // up to the end of MQTTPrefix
	parts    []part // plain text, which may be empty, alternates with wildcards and variables
	prefixed bool
}

type part struct {
	text    string
	special bool // text is a wildcard or a variable
}

// parseTemplate reports false for a pattern that is plain text.
func parseTemplate(p Pattern) (t template, _ bool) {
	name, isMQTT := strings.CutPrefix(p.Name[len(tenant.Of(p.Name)):], MQTTPrefix)
	if !isMQTT || p.Type != Topic && p.Type != Group {
		return t, false
	}
	t.root, t.prefixed = strings.TrimSuffix(p.Name, name), p.Kind == Prefixed
	start := 0
	for i := range len(name) {
		special := specialAt(name, i, p.Type == Topic)
		if special == "" {
			continue
		}
		text := name[start:i]
		if special == allLevels && i > 0 { // it also matches its parent
			text = text[:len(text)-1]
			special = "/" + allLevels
		}
		t.parts = append(t.parts, part{text: text}, part{text: special, special: true})
		start += len(text) + len(special)
	}
	if start == 0 {
		return t, false
	}
	t.parts = append(t.parts, part{text: name[start:]})
	return t, true
}

// specialAt returns the wildcard or variable at an index, if there is one.
func specialAt(name string, i int, wildcards bool) string {
	rest := name[i:]
	switch {
	case strings.HasPrefix(rest, userName):
		return userName
	case strings.HasPrefix(rest, clientID):
		if len(rest) > 2 && strings.Contains("0123456789abcdefABCDEF", rest[2:3]) { // a URL-encoded byte
			return ""
		}
		return clientID
	case !wildcards || i > 0 && name[i-1] != '/':
	case rest == allLevels, rest == oneLevel, strings.HasPrefix(rest, oneLevel+"/"):
		return rest[:1]
	}
	return ""
}

// IsTemplate reports whether p names MQTT resources with wildcards or variables.
func (p Pattern) IsTemplate() bool {
	_, is := parseTemplate(p)
	return is
}

// ValidateWildcards refuses an MQTT topic pattern that could match nothing. Stored ACLs need not pass it.
func (p Pattern) ValidateWildcards() error {
	name, isMQTT := strings.CutPrefix(p.Name[len(tenant.Of(p.Name)):], MQTTPrefix)
	if !isMQTT || p.Type != Topic {
		return nil
	}
	for i, c := range name {
		if (c == '+' || c == '#') && specialAt(name, i, true) == "" {
			return errors.New("in an MQTT topic, + and # must be whole levels and # the last, as in mqtt:dev/+/state/#")
		}
	}
	return nil
}

// head returns what every matching resource begins with.
func (t *template) head() string { return t.root + t.parts[0].text }

// matches reports whether t matches a resource, which must begin with t's head. A variable is replaced by c's user name
// or client id, as plain text. If c is nil, a variable matches the rest of its level.
func (t *template) matches(resource string, c *Client) bool {
	rest := resource[len(t.root):]
	// As in an MQTT subscription, a leading wildcard does not match a topic that begins with $.
	if t.parts[0].text == "" && t.parts[1].text[0] != '%' && strings.HasPrefix(rest, "$") {
		return false
	}
	skipsLevel := false
	for _, p := range t.parts {
		text := p.text
		switch {
		case !p.special && skipsLevel:
			text = afterLevel(text)
		case !p.special:
		case text == allLevels:
			return true
		case text == "/"+allLevels:
			return rest == "" || rest[0] == '/'
		case text == oneLevel || c == nil:
			rest, skipsLevel = afterLevel(rest), true
			continue
		default:
			text, skipsLevel = c.valueOf(text), false
		}
		if !strings.HasPrefix(rest, text) {
			return false
		}
		rest = rest[len(text):]
	}
	return rest == "" || t.prefixed
}

func afterLevel(s string) string {
	level, _, _ := strings.Cut(s, "/")
	return s[len(level):]
}

func (c *Client) valueOf(variable string) string {
	if variable == clientID {
		return c.ID
	}
	if c.Principal == AnonymousPrincipal {
		return ""
	}
	_, user, _ := strings.Cut(c.Principal, ":")
	return user
}

// grantsTo reports whether an Allow with this template may apply to c. It may not if a name that t substitutes is
// empty, begins with $, or has a slash or a wildcard, because such a name could reach another client's topics.
func (t *template) grantsTo(c *Client) bool {
	return !slices.ContainsFunc(t.parts, func(p part) bool {
		if !p.special || p.text != userName && p.text != clientID {
			return false
		}
		name := c.valueOf(p.text)
		return name == "" || name[0] == '$' || strings.ContainsAny(name, "/+#")
	})
}

// templateRule is an ACL whose resource name is a template.
type templateRule struct {
	template
	grant
	resourceType ResourceType
}

// templates indexes templateRules by principal and head, so that one rule for each of many devices does not slow down
// the decisions for the other devices.
type templates struct {
	rules       map[grantKey][]*templateRule // each pattern also once without a principal
	byPrincipal map[string][]*templateRule
	headLengths []int // ascending
	latest      Pattern
}

func (ts *templates) add(b *Binding, t template, g grant) {
	if ts.rules == nil {
		ts.rules, ts.byPrincipal = map[grantKey][]*templateRule{}, map[string][]*templateRule{}
	}
	rule := &templateRule{t, g, b.Type}
	key := grantKey{Pattern: Pattern{b.Type, Prefixed, t.head()}}
	if b.Pattern != ts.latest { // the ACLs of one pattern sort together
		ts.rules[key] = append(ts.rules[key], rule)
	}
	ts.latest, key.principal = b.Pattern, b.Principal
	ts.rules[key] = append(ts.rules[key], rule)
	ts.byPrincipal[b.Principal] = append(ts.byPrincipal[b.Principal], rule)
	ts.headLengths = withLength(ts.headLengths, len(key.Name))
}

// apply adds to d the rules that match a resource for c. With findCover it also sets d.covered if a rule of any other
// principal could match the resource.
func (ts *templates) apply(d *decision, c *Client, p Pattern, findCover bool) {
	for _, n := range ts.headLengths {
		if n > len(p.Name) {
			return
		}
		head := Pattern{p.Type, Prefixed, p.Name[:n]}
		for _, principal := range [...]string{c.Principal, WildcardPrincipal} {
			for _, r := range ts.rules[grantKey{head, principal}] {
				if !r.matches(p.Name, c) || !r.appliesTo(c.Host) {
					continue
				}
				d.covered = true
				d.deny |= r.deny
				if r.grantsTo(c) {
					d.allow |= r.allow
				}
			}
		}
		if findCover && !d.covered {
			covers := func(r *templateRule) bool { return r.matches(p.Name, nil) }
			d.covered = slices.ContainsFunc(ts.rules[grantKey{Pattern: head}], covers)
		}
	}
}

// allowsAny reports whether some template allows c the operation. It ignores denials, because each resource is
// authorized again when it is used.
func (ts *templates) allowsAny(c *Client, op Operation, t ResourceType) bool {
	allows := func(r *templateRule) bool {
		return r.resourceType == t && r.allow.Has(op) && r.appliesTo(c.Host) && r.grantsTo(c)
	}
	return slices.ContainsFunc(ts.byPrincipal[c.Principal], allows) ||
		slices.ContainsFunc(ts.byPrincipal[WildcardPrincipal], allows)
}
