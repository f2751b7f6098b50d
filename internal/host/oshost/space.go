package oshost

// blockBytes returns the bytes of a number of blocks that statfs reports. A file system without a limit may report the
// largest number, whose product would overflow and make the volume look full. The result leaves room for sums.
func blockBytes(blocks uint64, blockSize int64) int64 {
	const most = 1 << 60
	if blockSize <= 0 {
		return 0
	}
	return int64(min(blocks, uint64(most/blockSize))) * blockSize
}
