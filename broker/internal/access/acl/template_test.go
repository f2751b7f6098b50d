package acl

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func readRule(permission Permission, kind PatternType, name string) Binding {
	return Binding{Pattern{Topic, kind, name}, WildcardPrincipal, Wildcard, Read, permission}
}

func TestTemplates(t *testing.T) {
	for _, c := range []struct {
		rule, name, topic string
		allows, denies    bool
	}{
		{"dev/+/key", "u", "dev/1/key", true, true},
		{"dev/+/key", "u", "dev//key", true, true},
		{"dev/+/key", "u", "dev/1/2/key", false, false},
		{"dev/+/key", "u", "dev/1/keys", false, false},
		{"dev/#", "u", "dev", true, true},
		{"dev/#", "u", "device", false, false},
		{"+/+/#", "u", "a/b/c/d", true, true},
		{"#", "u", "a", true, true},
		{"#", "u", "$SYS/x", false, false},
		{"/#", "u", "a", false, false},
		{"dev/%u/#", "d1", "dev/d1/x", true, true},
		{"dev/%u/#", "d1", "dev/d10/x", false, false},
		{"dev/%u/#", "ANONYMOUS", "dev/ANONYMOUS/x", false, false},
		{"+/%c-out", "d1", "a/d1-out", true, true},
		{"+/%c-out", "d1", "a/d1-in", false, false},
		{"dev/%c/#", "+", "dev/d1/x", false, false},
		{"dev/%c", "#", "dev/d1", false, false},
		{"dev/%c/#", "d1/x", "dev/d1/x/y", false, true},
		{"%c/#", "$SYS", "$SYS/x", false, true},
		{"dev/%u", "d1", "dev/%u", false, true},
		{"caf%c3%a9", "d1", "caf%c3%a9", true, true},
	} {
		for _, root := range []string{"mqtt:", "ns.one.mqtt:"} {
			client := Client{Principal: "User:" + c.name, ID: c.name}
			allowing := New([]Binding{readRule(Allow, Literal, root+c.rule)}, false)
			assert.Equal(t, c.allows, allowing.Allowed(client, Topic, root+c.topic).Has(Read), "%+v", c)
			assert.False(t, allowing.Allowed(client, Topic, "ns.two.mqtt:"+c.topic).Has(Read), "%+v", c)
			denying := New([]Binding{readRule(Deny, Literal, root+c.rule), readRule(Allow, Prefixed, root)}, false)
			assert.Equal(t, c.denies, !denying.Allowed(client, Topic, root+c.topic).Has(Read), "%+v", c)
		}
	}
}

func TestATemplateClosesItsTopicsToOthers(t *testing.T) {
	a := New([]Binding{readRule(Allow, Prefixed, "mqtt:dev/%u/")}, true)
	for topic, want := range map[string]bool{"dev/d1/x": true, "dev/d2/x": false, "other": true} {
		assert.Equal(t, want, a.Allowed(Client{Principal: "User:d1"}, Topic, "mqtt:"+topic).Has(Read), topic)
	}
}

func TestMisplacedWildcardsAreRefused(t *testing.T) {
	for name, valid := range map[string]bool{"mqtt:a/+/#": true, "a+": true, "mqtt:a+": false, "mqtt:#/a": false} {
		assert.Equal(t, valid, Pattern{Topic, Literal, name}.ValidateWildcards() == nil, name)
	}
}
