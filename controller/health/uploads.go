package health

// UploadsRequest is the request with which Method returns Uploads in place of a Report.
const UploadsRequest = "uploads"

// Uploads is what a node has yet to upload.
type Uploads struct {
	// PendingBytes counts the record bytes that are only in the broker's WAL. It is nil if the node runs no broker.
	PendingBytes *int64 `json:"pendingBytes"`
}
