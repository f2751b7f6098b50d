package mutant

// BlockReusedEarly is the mutant of the block cache's buffers.
const BlockReusedEarly ID = "block-reused-early"

func blockBuffers() []Bug {
	return []Bug{
		{BlockReusedEarly, "wal/stream", "rule 67", "a block's buffer is reused while a fetch response still points to it"},
	}
}
