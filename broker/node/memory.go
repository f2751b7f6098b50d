package node

import (
	"cmp"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/internal/host"
)

// memoryBudget divides Config.Memory. docs/internals/memory.md explains the shares.
type memoryBudget struct {
	slabs                           int                 // slabs are the fixed-size buffers that hold the WAL's frames
	requests, blocks, indexes, cold int64               // bytes: requests, block cache, index cache, cold reads
	entries                         int                 // in the index of the WAL; 0 = the engine's default
	uploadBytes                     int64               // the backlog at which an upload begins
	producers                       int64               // the most that producer state may take of the clients' pool
	transit                         int64               // see transitShare
	clients                         broker.ClientMemory // the pool for the state of clients
}

const (
	// serverSlabBytes is the size of a server's slabs. The other sizes here are meant for it; see Config.scaled.
	serverSlabBytes = 16 << 20
	// transitMax caps transitShare. It is more than the links between nodes keep in flight.
	transitMax = 128 << 20
	// processMemoryMin is the least memory that a whole process fits in.
	processMemoryMin = 256 << 20
	// programMemory is taken from the slabs' share for the program's code and fixed buffers.
	programMemory = 32 << 20
	// producerShare limits producer state, which is in the clients' pool, to Config.Memory / producerShare.
	producerShare = 16
	// slabsMin lets a WAL fill one frame while another is written and a third is read.
	slabsMin = 4
	// slabsKept are never lent to the clients' pool. With fewer, a WAL cannot fill one frame while another is written.
	slabsKept = 3
	// The index of the WAL may have one entry for every memoryPerEntry bytes of Config.Memory. An entry takes up to
	// entryBytes, and about 400 bytes during recovery.
	memoryPerEntry = 2048
	entryBytes     = 128
)

// scaled returns size, one of the fixed sizes above. With Config.ScaleMemory, which simulations use, it shrinks the
// size by the ratio of this node's slabs to a server's.
func (c *Config) scaled(size int64) int64 {
	if !c.ScaleMemory {
		return size
	}
	return size * int64(c.SlabBytes) / serverSlabBytes
}

// embeddedBudget is for programs that embed a node with less memory than a process needs. They rely on Memory sizing
// only the slabs and the caches.
func (c *Config) embeddedBudget() memoryBudget {
	m := c.Memory
	return memoryBudget{
		slabs: max(slabsMin, int(m/2/int64(c.SlabBytes))), requests: 128 << 20, blocks: m / 8,
		indexes: cmp.Or(c.IndexMemory, m/16), cold: max(m/8, 16<<20), uploadBytes: c.UploadBytes,
		clients: broker.ClientMemory{Bytes: c.ClientMemory}, producers: processMemoryMin / producerShare,
	}
}

func (c *Config) memoryBudget() memoryBudget {
	if c.Memory < c.scaled(processMemoryMin) {
		return c.embeddedBudget()
	}
	m, slab := c.Memory, int64(c.SlabBytes)
	program := c.scaled(programMemory)
	slabs := max(slabsMin, (m/8*3-program)/slab)
	b := memoryBudget{
		slabs: int(slabs), requests: m / 8, blocks: m / 8, indexes: cmp.Or(c.IndexMemory, m/32), cold: m / 16,
		producers:   m / producerShare,
		transit:     min(m/16, c.scaled(transitMax)),
		entries:     int(min(m/memoryPerEntry, 1<<20)),
		uploadBytes: min(c.UploadBytes, slabs*slab/4), // upload records before they are evicted
	}
	// The clients' pool may borrow this many slabs.
	lent := slabs / 2
	if c.ObjectWAL { // an object WAL keeps up to three quarters of the slabs pending, and reads them back slowly
		lent = slabs / 4
	}
	b.clients = broker.ClientMemory{
		// The pool gets what is left, but at least 1/32: slabs above the default size can take more than their share.
		Bytes: max(m-program-slabs*slab-b.dataPathHeap(), m/32),
		Slabs: int(min(lent, slabs-slabsKept)),
	}
	b.clients.TransitSlabs = min(b.slabs/4, b.slabs-slabsKept-b.clients.Slabs)
	if c.ScaleMemory {
		b.clients.Limit = c.ClientMemory
		// A producer's state does not shrink with the model, so a few hundred producers would fill the scaled share.
		b.producers = max(b.producers, c.ClientMemory/producerShare)
	}
	return b
}

// dataPathHeap returns the most that requests and caches hold, with the shares that the broker derives from the budget.
func (b memoryBudget) dataPathHeap() int64 {
	decompression, manifests := b.requests/2, b.indexes/2
	responses, peerReads, merging := b.cold/2, b.cold/4, b.cold/2
	return b.requests + decompression + b.blocks + b.indexes + manifests + b.cold + responses + peerReads + merging +
		int64(b.entries)*entryBytes
}

// partitionMemory returns the memory within which the broker opens dormant partitions in the background. It is not a
// share: like metadata, partitions take what the shares leave unused, and they do not shrink in a scale model.
func (c *Config) partitionMemory() int64 { return max(c.Memory, processMemoryMin) / 4 }

// transitShare returns the limit in bytes that applies separately to the requests of other nodes, to the responses to
// them, and to the console. It returns 0 for an embedded budget, which sets no such limit.
func (c *Config) transitShare() int64 { return c.memoryBudget().transit }

// transitMemory returns the bytes that the console and the requests of other nodes hold.
func transitMemory(n *Node) int64 {
	bytes := n.consoleMemory.used.Load()
	if n.server != nil {
		bytes += n.server.Memory()
	}
	return bytes
}

// discardOf returns the Discard method of d, or nil if d has none. That method gives the pages of a buffer back to the
// operating system, until the function that it returns is called.
func discardOf(d host.Disk) func([]byte) func() {
	if d, ok := d.(interface{ Discard(p []byte) (reuse func()) }); ok {
		return d.Discard
	}
	return nil
}
