package acl

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

var alice = Client{"User:alice", "10.0.0.1", ""}

func topicACL(permission Permission, op Operation, kind PatternType, name string) Binding {
	return Binding{Pattern{Topic, kind, name}, alice.Principal, Wildcard, op, permission}
}

// scan decides by looking at every ACL.
func scan(list []Binding, allowIfNoACL bool, c Client, op Operation, t ResourceType, name string) bool {
	implied := map[Operation]Operation{
		Read: Describe, Write: Describe, Delete: Describe, Alter: Describe, AlterConfigs: DescribeConfigs,
	}
	var covered, allowed bool
	for _, b := range list {
		if b.Type != t || b.Kind == Literal && b.Name != name && b.Name != "*" ||
			b.Kind == Prefixed && !strings.HasPrefix(name, b.Name) {
			continue
		}
		covered = true
		if b.Principal != c.Principal && b.Principal != "User:*" || b.Host != c.Host && b.Host != "*" {
			continue
		}
		named := b.Operation == op || b.Operation == All
		if b.Permission == Deny && named {
			return false
		}
		allowed = allowed || b.Permission == Allow && (named || implied[b.Operation] == op)
	}
	return allowed || !covered && allowIfNoACL
}

func TestTheIndexDecidesLikeAScan(t *testing.T) {
	names := []string{"a", "ab", "abc", "b", "*"}
	bindings := rapid.SliceOf(rapid.Custom(func(t *rapid.T) Binding {
		return Binding{
			Pattern{
				rapid.SampledFrom([]ResourceType{Topic, Group}).Draw(t, "type"),
				rapid.SampledFrom([]PatternType{Literal, Prefixed}).Draw(t, "kind"), rapid.SampledFrom(names).Draw(t, "name"),
			},
			rapid.SampledFrom([]string{alice.Principal, "User:bob", "User:*"}).Draw(t, "principal"),
			rapid.SampledFrom([]string{"*", alice.Host, "10.0.0.2"}).Draw(t, "host"),
			rapid.SampledFrom([]Operation{All, Read, Write, Describe, AlterConfigs}).Draw(t, "operation"),
			rapid.SampledFrom([]Permission{Allow, Deny}).Draw(t, "permission"),
		}
	}))
	rapid.Check(t, func(t *rapid.T) {
		list, open := bindings.Draw(t, "ACLs"), rapid.Bool().Draw(t, "allowIfNoACL")
		a := New(list, open)
		for op := Read; op <= TwoPhaseCommit; op++ {
			var anywhere bool
			for _, name := range slices.Concat(names, []string{"ax", "abx", "abcx", "bx", "*x", "x"}) {
				want := scan(list, open, alice, op, Topic, name)
				require.Equal(t, want, a.Allowed(alice, Topic, name).Has(op), "%s %s", op, name)
				anywhere = anywhere || want
			}
			require.Equal(t, anywhere, a.AllowsAny(alice, op, Topic), "%s on any topic", op)
		}
	})
}

func TestHostsMatchAsAddresses(t *testing.T) {
	for _, c := range []struct {
		acl, client string
		matches     bool
	}{
		{"0:0:0:0:0:0:0:1", "::1", true}, {"10.0.0.1", "::ffff:10.0.0.1", true}, {"fe80::1", "fe80::1%eth0", true},
		{"10.0.0.0/8", "10.2.3.4", true}, {"2001:db8::/32", "2001:db8::7", true},
		{"10.0.0.0/8", "11.0.0.1", false}, {"10.0.0.1", "10.0.0.10", false}, {"localhost", "127.0.0.1", false},
	} {
		b := topicACL(Allow, Read, Literal, "t")
		b.Host = c.acl
		require.NoError(t, b.Validate())
		allowed := New([]Binding{b}, false).Allowed(Client{b.Principal, c.client, ""}, Topic, "t")
		assert.Equal(t, c.matches, allowed.Has(Read), c)
	}
}

// manyACLs gives each of 10,000 principals five ACLs, one of them on the wildcard.
func manyACLs() (list []Binding) {
	for i := range 10_000 {
		team := fmt.Sprint("team", i)
		for _, b := range []Binding{
			topicACL(Allow, Write, Prefixed, team+"."), topicACL(Allow, Read, Literal, team+".orders"),
			topicACL(Deny, Write, Literal, team+".audit"), topicACL(Allow, Read, Prefixed, "shared."),
			topicACL(Allow, Describe, Literal, "*"),
		} {
			b.Principal, b.Host = "User:"+team, "10.0.0.0/8"
			list = append(list, b)
		}
	}
	return list
}

func TestADecisionDoesNotAllocate(t *testing.T) {
	a, c := New(manyACLs(), false), Client{"User:team5000", "10.0.0.1", ""}
	var ops Operations
	require.Zero(t, testing.AllocsPerRun(10, func() { ops = a.Allowed(c, Topic, "team5000.orders") }))
	require.Equal(t, Operations(1<<Read|1<<Write|1<<Describe), ops)
}

func BenchmarkFiftyThousandACLs(b *testing.B) {
	list := manyACLs()
	a := New(list, false)
	b.Run("decide", func(b *testing.B) {
		for b.Loop() {
			a.Allowed(Client{"User:team5000", "10.0.0.1", ""}, Topic, "team5000.orders")
		}
	})
	b.Run("index", func(b *testing.B) {
		for b.Loop() {
			New(list, false)
		}
	})
}
