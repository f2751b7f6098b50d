package policy

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/config/topicconfig"
)

func row(entity, pattern string, priority int, keys string) Row {
	const spec = `{"pattern":%q,"apply-to":"all","priority":%d,"definition":{%s}}`
	return Row{entity, fmt.Sprintf(spec, pattern, priority, keys)}
}

func rowOf(p *Policy) Row {
	return Row{string(p.Entity().GetName()), p.Entity().GetConfigs()[0].GetValue()}
}

// queueWith takes members of the JSON in which queues are stored.
func queueWith(t require.TestingT, kind, members string) *topicconfig.Queue {
	q := &topicconfig.Queue{Created: 1, Attributes: map[string]string{topicconfig.AMQPType: kind}}
	require.NoError(t, json.Unmarshal([]byte("{"+members+"}"), q))
	return q
}

func TestStoredPoliciesKeepTheirFormat(t *testing.T) {
	text, err := os.ReadFile("testdata/policies-v8.txt")
	require.NoError(t, err)
	var ids []ID
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "\t")
		p, err := Decode(Row{name, value})
		require.NoError(t, err)
		assert.Equal(t, Row{name, value}, rowOf(p))
		ids = append(ids, p.ID)
	}
	assert.Equal(t, []ID{{Name: "dead letters"}, {Scope{"ns.red.", "vhost-shop--"}, true, "a/b--c"}}, ids)
}

func FuzzDecode(f *testing.F) {
	f.Add("/policy/p", row("", "^a", 1, `"expires":9223372036854775807`).Value)
	f.Fuzz(func(t *testing.T, name, value string) {
		p, err := Decode(Row{name, value})
		if err != nil {
			return
		}
		again, err := Decode(rowOf(p))
		require.NoError(t, err)
		require.Equal(t, p.Settings, again.Settings)
		require.LessOrEqual(t, Selection{Policy: p}.Apply(queueWith(t, "quorum", "")).Lifetime.Expires, int64(durationMaxMs))
	})
}

func TestRefusalsNameTheKey(t *testing.T) {
	for keys, want := range map[string]string{
		``:                           "at least one key",
		`"max-length":"5"`:           `max-length is "5"; it must be an integer`,
		`"max-length":null`:          "max-length is null",
		`"message-ttl":1.5`:          "message-ttl is 1.5",
		`"expires":0`:                "at least 1",
		`"overflow":"drop"`:          "drop-head or",
		`"x-message-ttl":1`:          "write message-ttl",
		`"MAX-LENGTH":1`:             "does not support",
		`"federation-upstream":"a"`:  "no federation",
		`"dead-letter-exchange":"a"`: "operator policy cannot",
	} {
		_, err := Decode(row("/operator/p", "", 0, keys))
		assert.ErrorContains(t, err, want)
	}
}

func TestPrecedence(t *testing.T) {
	const (
		three   = `"discipline":{"maxLength":{"set":true,"max":3}}`
		nine    = `"discipline":{"maxLength":{"set":true,"max":9}}`
		drops   = `"discipline":{"overflow":"drop-head"}`
		rejects = `"discipline":{"overflow":"reject-publish"}`
		usual   = `"deadRoute":{"defaultReceives":21}`
	)
	for _, c := range []struct{ kind, declared, policy, operator, want string }{
		{"classic", three, `"max-length":5`, `"max-length":4`, three},
		{"classic", nine, `"max-length":3`, `"max-length":4`, three},
		{"classic", nine, `"max-length":5`, `"max-length":3`, three},
		{"classic", `"lifetime":{"expires":7}`, `"expires":8`, ``, `"lifetime":{"expires":7}`},
		{"classic", drops, `"overflow":"reject-publish"`, ``, drops},
		{"quorum", drops, `"overflow":"reject-publish"`, ``, rejects},
		{"classic", ``, `"overflow":"drop-head"`, `"overflow":"reject-publish"`, rejects},
		{"quorum", usual, `"delivery-limit":50`, `"delivery-limit":-1`, `"deadRoute":{"receives":51}`},
		{"quorum", usual, `"delivery-limit":-1`, ``, ``},
		{"quorum", `"deadRoute":{"receives":3}`, `"delivery-limit":-1`, ``, `"deadRoute":{"receives":3}`},
		{"classic", ``, `"delivery-limit":1,"max-length":3`, ``, ``},
		{"quorum", ``, `"queue-mode":"lazy","max-length":3`, ``, ``},
		{"", ``, `"max-length":3`, ``, ``},
		{"classic", `"deadRoute":{"enabled":true,"exchange":"a"}`, `"dead-letter-exchange":"b","dead-letter-routing-key":"k"`,
			``, `"deadRoute":{"enabled":true,"exchange":"a","replaceKey":true,"key":"k"}`},
	} {
		table := newTable(row("/policy/p", "", 0, c.policy), row("/operator/p", "", 0, c.operator))
		declared := queueWith(t, c.kind, c.declared)
		served := declared
		if q := NewQueue(table, "q", declared); q != nil {
			served = q.Resolve().Settings
		}
		assert.Equal(t, queueWith(t, c.kind, c.want), served, "%+v", c)
		assert.Equal(t, queueWith(t, c.kind, c.declared), declared)
	}
}

func TestATenantLeavesRoomForOthers(t *testing.T) {
	room := new(Table).Room()
	fill := func(entity string) (n int) {
		p, err := Decode(row(entity, `^(?!amq\.).*`, 0, `"dead-letter-exchange":"dlx"`))
		require.NoError(t, err)
		for room.Take(p) == nil {
			n++
		}
		return n
	}
	assert.InDelta(t, 750, fill("ns.red./policy/p"), 250)
	assert.InDelta(t, 5000, fill("/policy/p"), 1000)
}
