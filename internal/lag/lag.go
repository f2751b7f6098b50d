package lag

// NoCommit is the committed offset of a partition in which a group has committed nothing.
const NoCommit = -1

// Of returns how many offsets of the log [start, end) a group has yet to consume. It begins at the committed offset,
// but never below start, because those records are deleted. settled counts the offsets of [from, to) that need no
// consumer, because they were lost or finished out of order.
func Of(start, end, committed int64, settled func(from, to int64) int64) int64 {
	from := min(max(start, committed), end)
	return max(0, end-from-settled(from, end))
}
