package traffic

import "github.com/weirmq/weir/fault/appfault"

// frames cuts one direction of a connection into frames, and keeps only the head of each.
type frames struct {
	head []byte
	skip int // bytes of the last frame that are still to come
}

// framing describes the frames of a protocol.
type framing struct {
	// size returns that of a whole frame, or 0 until head has enough bytes to tell.
	size func(head []byte) int
	// longestHead is how much of a frame is kept.
	longestHead int
}

// read calls classify with the head of each frame, once data has completed that head.
func (f *frames) read(data []byte, of framing, classify func(head []byte) appfault.Moments) (moments appfault.Moments) {
	for len(data) > 0 {
		if f.skip > 0 {
			skipped := min(f.skip, len(data))
			f.skip -= skipped
			data = data[skipped:]
			continue
		}
		missing := max(1, min(of.size(f.head), of.longestHead)-len(f.head))
		taken := min(missing, len(data))
		f.head = append(f.head, data[:taken]...)
		data = data[taken:]
		size := of.size(f.head)
		if size > 0 && len(f.head) >= min(size, of.longestHead) {
			moments |= classify(f.head)
			f.skip = size - len(f.head)
			f.head = f.head[:0]
		}
	}
	return moments
}
