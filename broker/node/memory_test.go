package node

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheSharesAddUpToTheMemory(t *testing.T) {
	for memory := int64(processMemoryMin); memory <= 256<<30; memory += memory / 7 {
		for _, objectWAL := range []bool{false, true} {
			c := Default(memory)
			c.ObjectWAL = objectWAL
			b, slabs := c.broker(), c.memoryBudget().slabs
			var sum int64
			for _, share := range []int64{ // the rows of docs/internals/memory.md
				programMemory, int64(slabs) * int64(c.SlabBytes), b.RequestMemory, b.RequestMemory / 2,
				b.Stream.BlockCacheBytes, b.Stream.IndexCacheBytes * 3 / 2, b.Stream.ColdBytes * 9 / 4,
				int64(b.Stream.MaxEntries) * entryBytes, b.ClientMemory.Bytes,
			} {
				sum += share
			}
			require.InDelta(t, memory, sum, 2, "within rounding")
			require.GreaterOrEqual(t, slabs-b.ClientMemory.Slabs-b.ClientMemory.TransitSlabs, slabsKept)
		}
	}
}

func TestClientStateTakesNothingFromTheCachesUntilItBorrows(t *testing.T) {
	const mib = 1 << 20
	// In MiB: the slabs, the block cache, the clients' own memory, and what they may borrow.
	for memory, want := range map[int64][4]int64{
		256: {64, 32, 16, 16}, 512: {160, 64, 32, 80}, 1024: {352, 128, 64, 176}, 4096: {1504, 512, 384, 752},
	} {
		c := Default(memory * mib)
		b, slab := c.memoryBudget(), int64(c.SlabBytes/mib)
		got := [4]int64{int64(b.slabs) * slab, b.blocks / mib, b.clients.Bytes / mib, int64(b.clients.Slabs) * slab}
		require.Equal(t, want, got, "%d MiB", memory)
	}
}

func TestAScaleModelHasTheSharesOfItsServer(t *testing.T) {
	const scale = 64
	sizes := func(b memoryBudget) []int64 {
		return []int64{b.requests, b.blocks, b.indexes, b.cold, int64(b.entries), b.producers, b.transit, b.clients.Bytes}
	}
	slabs := func(b memoryBudget) []int { return []int{b.slabs, b.clients.Slabs, b.clients.TransitSlabs} }
	for _, memory := range []int64{256 << 20, 512 << 20, 1 << 30} {
		server := Default(memory)
		model := Default(memory / scale)
		model.SlabBytes /= scale
		require.Equal(t, model.embeddedBudget(), model.memoryBudget(), "an embedded node is no model unless it asks")
		model.ScaleMemory = true
		require.Equal(t, slabs(server.memoryBudget()), slabs(model.memoryBudget()))
		for i, size := range sizes(model.memoryBudget()) {
			require.Equal(t, sizes(server.memoryBudget())[i], size*scale)
		}
	}
}

func TestAScaleModelWithAHigherClientLimitHasRoomForMoreProducers(t *testing.T) {
	const scale = 256
	model := Default(256 << 20 / scale)
	model.SlabBytes /= scale
	model.ScaleMemory = true
	require.EqualValues(t, 64<<10, model.memoryBudget().producers)
	model.ClientMemory = 8 << 20
	require.EqualValues(t, 512<<10, model.memoryBudget().producers)
}
