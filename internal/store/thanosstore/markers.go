package thanosstore

import (
	"slices"
	"sync"
)

// maxMarkers is how many listings can be resumed at once; an evicted one restarts from its first key.
const maxMarkers = 64

// pageMarker is the opaque marker that requested the page starting at firstKey. A listing resumes by reading its last
// page again, because the marker of the following page could skip a key that has since been written between the two.
type pageMarker struct {
	prefix, firstKey string
	marker           *string
}

// markerCache provides start-after listing for Azure, whose listings resume only from a marker.
type markerCache struct {
	mu      sync.Mutex
	markers []pageMarker // oldest first
}

func (c *markerCache) add(m pageMarker) {
	if m.marker == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.markers = append(c.markers, m); len(c.markers) > maxMarkers {
		c.markers = slices.Delete(c.markers, 0, 1)
	}
}

// take removes and returns the closest marker at or before after, or nil. A marker that the service rejects is
// therefore used only once.
func (c *markerCache) take(prefix, after string) *string {
	c.mu.Lock()
	defer c.mu.Unlock()
	best := -1
	for i, m := range c.markers {
		if m.prefix == prefix && m.firstKey <= after && (best < 0 || m.firstKey >= c.markers[best].firstKey) {
			best = i
		}
	}
	if best < 0 {
		return nil
	}
	marker := c.markers[best].marker
	c.markers = slices.Delete(c.markers, best, best+1)
	return marker
}
