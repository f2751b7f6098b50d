package policy

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/broker/tenant"
)

// newTable returns a broker's current table, with those policies.
func newTable(rows ...Row) *atomic.Pointer[Table] {
	var current atomic.Pointer[Table]
	current.Store(&Table{})
	replacePolicies(&current, rows...)
	return &current
}

// replacePolicies returns the tenants whose policies have changed.
func replacePolicies(current *atomic.Pointer[Table], rows ...Row) []tenant.Namespace {
	before := current.Load()
	sorted := slices.SortedFunc(slices.Values(rows), func(a, b Row) int { return strings.Compare(a.Name, b.Name) })
	current.Store(before.Next(before.Version()+1, sorted))
	return current.Load().ChangedTenants(before)
}

func TestThePreviousSelectionChangesNoResult(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		declared := queueWith(t, "classic", "")
		table := newTable()
		q := NewQueue(table, "q", declared)
		rows := map[string]Row{}
		for range 30 {
			entity := rapid.StringMatching(`/(policy|operator)/[a-d]`).Draw(t, "entity")
			pattern := rapid.SampledFrom([]string{"q", "other", "deleted"}).Draw(t, "pattern")
			rows[entity] = row(entity, pattern, rapid.IntRange(0, 2).Draw(t, "priority"), `"max-length":1`)
			if pattern == "deleted" {
				delete(rows, entity)
			}
			if rapid.Bool().Draw(t, "the broker looks") {
				replacePolicies(table, slices.Collect(maps.Values(rows))...)
			}
			if rapid.Bool().Draw(t, "the queue is used") {
				fresh := NewQueue(table, "q", declared).Resolve()
				require.True(t, fresh.Policies == q.Resolve().Policies)
				require.Equal(t, fresh.Settings, q.LastSettings())
			}
		}
	})
}

// The task that follows the metadata calls Next and NewQueue, and moves and failovers wait for it.
func TestOnlyTheUsersOfAQueuePayForItsPolicies(t *testing.T) {
	red := row("ns.red./policy/p", "q", 0, `"max-length":1`)
	blue := row("ns.blue./policy/p", "q", 0, `"max-length":2`)
	table := newTable(blue)
	redQueue := NewQueue(table, "ns.red.q", queueWith(t, "classic", ""))
	blueQueue := NewQueue(table, "ns.blue.q", queueWith(t, "classic", ""))
	assert.False(t, redQueue.Stale(), "a queue without policies needs no task")
	assert.EqualValues(t, 2, blueQueue.Resolve().Settings.Discipline.MaxLength.Max)

	assert.Equal(t, []tenant.Namespace{"ns.red."}, replacePolicies(table, red, blue))
	assert.False(t, blueQueue.Stale())
	assert.True(t, redQueue.Stale())
	assert.True(t, NewQueue(table, "ns.red.q2", queueWith(t, "classic", "")).Stale())
	assert.NotNil(t, NewQueue(table, "ns.blue.q2", queueWith(t, "classic", "")).Resolve().Policies.Policy)
	assert.Nil(t, table.Load().byEntity[red.Name].compiled.Load(), "nobody has used a queue of red")

	assert.EqualValues(t, 1, redQueue.Resolve().Settings.Discipline.MaxLength.Max, "the first use has the policy")
	assert.Equal(t, []tenant.Namespace{"ns.red."}, replacePolicies(table, blue))
	assert.False(t, redQueue.Resolve().Settings.Discipline.MaxLength.Set)
}

// Each iteration chooses among 100 policies for 10,000 queues, as a broker does at its start or after one change.
func BenchmarkForQueue(b *testing.B) {
	var rows []Row
	for i := range 100 {
		rows = append(rows, row(fmt.Sprint("/policy/", i), fmt.Sprintf(`^(?!amq\.).*team%d\.`, i), 0, `"max-length":1`))
	}
	table := newTable(rows[1:]...)
	q := NewQueue(table, "billing.invoices.retry.1234", queueWith(b, "classic", ""))
	before := q.Resolve()
	replacePolicies(table, rows...)
	for name, previous := range map[string]*Effective{"start": {}, "change": &before} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				for range 10_000 {
					q.last.Store(previous)
					q.Resolve()
				}
			}
		})
	}
}
