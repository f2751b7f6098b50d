package api

// SnapshotChunkRequest is a piece of the request that Snapshot would carry whole. Pieces are sent in order.
type SnapshotChunkRequest struct {
	Checksum      uint32 // CRC-32C of the whole; with Total it identifies the transfer
	Total, Offset uint64
	Data          []byte
}

// Encode returns its bytes.
func (q SnapshotChunkRequest) Encode() []byte {
	var w writer
	w.u32(q.Checksum)
	w.u64(q.Total)
	w.u64(q.Offset)
	w.bytes(q.Data)
	return w
}

// DecodeSnapshotChunk reads a SnapshotChunkRequest. Data aliases p.
func DecodeSnapshotChunk(p []byte) (SnapshotChunkRequest, error) {
	r := &reader{p: p}
	q := SnapshotChunkRequest{Checksum: r.u32(), Total: r.u64(), Offset: r.u64(), Data: r.bytes()}
	return q, r.end("snapshot chunk")
}
