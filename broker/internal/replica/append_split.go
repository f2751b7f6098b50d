package replica

import "github.com/weirmq/weir/stream"

var _ stream.SplitDraft = (*Append)(nil)

// Bytes implements stream.SplitDraft. Place changes only the batch header.
func (a *Append) Bytes() []byte { return a.data }
