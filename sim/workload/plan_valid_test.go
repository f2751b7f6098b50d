package workload

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func smallPlan() *Plan {
	return &Plan{Format: planFormat, Settings: Plain(),
		Ops: []Op{{Client: 1, Kind: OpProduce, Batches: []Batch{{Records: []int{5}}}}}}
}

func TestAPlanThatNoWorldCanRunIsRefused(t *testing.T) {
	for _, c := range []struct {
		says  string
		spoil func(*Plan)
	}{
		{"duration_ns", func(p *Plan) { p.Settings = Settings{} }},
		{"slab_bytes", func(p *Plan) { p.Settings.Node.SlabBytes = 0 }},
		{"file_store", func(p *Plan) { p.Settings.Node.FileStore, p.Settings.Mistakes.Clone = true, true }},
		{"a broker", func(p *Plan) { p.Settings.Cluster = &ClusterSettings{} }},
		{`machine "moon"`, func(p *Plan) { p.Settings.Clients[0].Machine = "moon" }},
		{"operation 1 (produce): the settings have no client 77", func(p *Plan) { p.Ops[0].Client = 77 }},
		{"client 1 has the role payer", func(p *Plan) { p.Settings.Clients[0].Role = "payer" }},
		{"two clients", func(p *Plan) { p.Settings.Clients[1].ID = 1 }},
		{"no partition 9", func(p *Plan) { p.Ops[0].Kind, p.Ops[0].Partition = OpFetch, 9 }},
		{"no partition 8", func(p *Plan) { p.Ops[0].Batches[0].Partition = 8 }},
		{"a batch is required", func(p *Plan) { p.Ops[0].Batches = nil }},
		{"each batch needs records", func(p *Plan) { p.Ops[0].Batches[0].Records = nil }},
		{"each batch needs records", func(p *Plan) { p.Ops[0].Batches[0].Records[0] = 1 << 30 }},
	} {
		p := smallPlan()
		c.spoil(p)
		text, err := p.Marshal()
		require.NoError(t, err)
		_, err = ParsePlan(text)
		require.ErrorContains(t, err, c.says)
	}
}

func TestAPlanThatGathersLeadersIsRefused(t *testing.T) {
	_, err := ParsePlan([]byte(`{"format":1,"settings":{"cluster":{"balance":{"gather_below":24576}}}}`))
	require.ErrorContains(t, err, "remove gather_below")
}

// FuzzParsePlan: what is read as a plan can be written and read again.
func FuzzParsePlan(f *testing.F) {
	text, err := smallPlan().Marshal()
	require.NoError(f, err)
	f.Add(text)
	f.Fuzz(func(t *testing.T, text []byte) {
		p, err := ParsePlan(text)
		if err != nil {
			return
		}
		text, err = p.Marshal()
		require.NoError(t, err)
		_, err = ParsePlan(text)
		require.NoError(t, err)
	})
}
