package stream

import "github.com/weirmq/weir/internal/host"

// DescribeObject verifies a whole data object that was read from key, and returns its runs of records and its
// checkpoints, as a commit of it would list them. The byte counts include block headers.
func DescribeObject(key string, p []byte) ([]CommitEntry, error) {
	if len(p) < footerSize {
		return nil, formatErr("%d bytes are less than a footer", len(p))
	}
	end := len(p) - footerSize
	f, err := decodeFooter(p[end:], int64(len(p)))
	if err != nil {
		return nil, err
	}
	err = f.checkKey(key)
	if err != nil {
		return nil, err
	}
	blocks, err := decodeIndex(p[f.indexPos:end], f.indexPos)
	if err != nil {
		return nil, err
	}
	for _, b := range blocks {
		if err := checkBlock(p[b.position:][:b.size], b); err != nil {
			return nil, err
		}
	}
	return describeBlocks(blocks), nil
}

// Describe is DescribeObject for an object in the store, of which it reads only the index.
func (w *Rewriter) Describe(sc *host.Scope, loc Location) ([]CommitEntry, error) {
	w.openSource()
	blocks, err := w.readIndex(sc, loc)
	return describeBlocks(blocks), err
}

func describeBlocks(blocks []block) (runs []CommitEntry) {
	for _, b := range blocks {
		n, compacted := len(runs)-1, b.kind == blockCompacted
		// A block continues the last run only if it has the next offsets of the same range and is compacted or not as the run
		// is. A checkpoint ends its run.
		if n < 0 || runs[n].ID != b.stream || runs[n].Epoch != b.epoch || runs[n].End != b.start ||
			runs[n].CheckpointBytes > 0 || runs[n].Compacted != compacted {
			runs = append(runs, CommitEntry{
				ID: b.stream, Epoch: b.epoch, Start: b.start, MaxTimestamp: b.maxTs, Compacted: compacted,
			})
		}
		run := &runs[len(runs)-1]
		run.End = b.end
		if b.kind == blockCheckpoint {
			run.CheckpointBytes = int64(b.size)
		} else {
			run.Bytes += int64(b.size)
			run.MaxTimestamp = max(run.MaxTimestamp, b.maxTs)
		}
	}
	return runs
}
