package acl

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const storedACL = "\x02\x04\x00\x03app\x00\x0aUser:alice\x00\x01*\x03\x03"

func TestTheStoredFormIsStable(t *testing.T) {
	want := topicACL(Allow, Read, Prefixed, "app")
	require.Equal(t, storedACL, want.Encode())
	got, err := Decode(storedACL)
	require.NoError(t, err)
	require.Equal(t, want, got)
	for n := range len(storedACL) {
		_, err := Decode(storedACL[:n])
		require.Error(t, err)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(storedACL)
	f.Fuzz(func(t *testing.T, name string) {
		if b, err := Decode(name); err == nil {
			require.Equal(t, name, b.Encode())
			require.Len(t, New([]Binding{b}, false).Bindings(), 1)
		}
	})
}

func TestValidateExplainsTheMistake(t *testing.T) {
	for want, change := range map[string]func(*Binding){
		"resource type":   func(b *Binding) { b.Type = Any },
		"pattern type":    func(b *Binding) { b.Kind = Match },
		"operation 16":    func(b *Binding) { b.Operation = 16 },
		"permission type": func(b *Binding) { b.Permission = -128 },
		"empty":           func(b *Binding) { b.Name = "" },
		ClusterName:       func(b *Binding) { b.Type = Cluster },
		"User:NAME":       func(b *Binding) { b.Principal = "alice" },
		"4096 bytes":      func(b *Binding) { b.Name = strings.Repeat("x", FieldBytesMax+1) },
		"CIDR":            func(b *Binding) { b.Host = "10.0.0.0/33" },
	} {
		b := topicACL(Allow, Read, Literal, "t")
		change(&b)
		assert.ErrorContains(t, b.Validate(), want)
	}
}

func TestFiltersSelectByPattern(t *testing.T) {
	list := []Binding{
		topicACL(Allow, Read, Literal, "ab"), topicACL(Allow, Read, Prefixed, "ab"), topicACL(Deny, Read, Prefixed, "a"),
		topicACL(Allow, All, Literal, "*"), topicACL(Allow, Read, Literal, "a"),
	}
	for _, c := range []struct {
		filter Filter
		want   []int
	}{
		{Filter{Kind: Any}, []int{0, 1, 2, 3, 4}},
		{Filter{Kind: Any, Name: new("ab")}, []int{0, 1}},
		{Filter{Kind: Literal, Name: new("ab")}, []int{0}},
		{Filter{Kind: Prefixed}, []int{1, 2}},
		{Filter{Kind: Match, Name: new("ab")}, []int{0, 1, 2, 3}},
		{Filter{Kind: Any, Principal: new(WildcardPrincipal)}, nil},
		{Filter{Kind: Any, Host: new(alice.Host)}, nil},
	} {
		require.Error(t, c.filter.Validate())
		c.filter.Type, c.filter.Operation, c.filter.Permission = Topic, Any, Any
		require.NoError(t, c.filter.Validate())
		var got []int
		for i := range list {
			if c.filter.Matches(&list[i]) {
				got = append(got, i)
			}
		}
		assert.Equal(t, c.want, got, "%+v", c.filter)
	}
}
