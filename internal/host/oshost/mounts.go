package oshost

import "path/filepath"

// Mounts records where a provider of host.Volumes has mounted each shared volume on this machine.
type Mounts struct{ h *Host }

// Mounts makes the host open volumes below "cluster/" only between their Add and their Remove. Call it before the
// first such volume is opened.
func (h *Host) Mounts() Mounts {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.attached == nil {
		h.attached = map[string]string{}
	}
	return Mounts{h}
}

// Add makes Disk.Volume open name in dir, an absolute path.
func (m Mounts) Add(name, dir string) error { return m.h.attach(name, filepath.Clean(dir)) }

// Remove makes Disk.Volume refuse name.
func (m Mounts) Remove(name string) { m.h.forget(name) }
