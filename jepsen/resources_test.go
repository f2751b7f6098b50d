//go:build integration

package jepsen

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/cmd/weir/localcluster"
)

// What runs out: the room on the disk of the WALs, and the patience of the object store.

const (
	ringMiB = 64
	diskMiB = 6*ringMiB + 16 // every node's ring, some that are recovered, and the file system's own
)

// smallDisk mounts a file system of its own on dir, in a file beside it.
func smallDisk(t *testing.T, dir string) {
	t.Helper()
	require.NoError(t, os.MkdirAll(dir, 0o755))
	image := dir + ".img"
	file, err := os.Create(image)
	require.NoError(t, err)
	require.NoError(t, errors.Join(file.Truncate(diskMiB<<20), file.Close()))
	said, err := exec.Command("mkfs.ext4", "-q", "-m", "0", image).CombinedOutput()
	require.NoError(t, err, "%s", said)
	said, err = exec.Command("mount", "-o", "loop", image, dir).CombinedOutput()
	require.NoError(t, err, "needs root: %s", said)
	t.Cleanup(func() { require.NoError(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
	require.NoError(t, os.Remove(filepath.Join(dir, "lost+found")))
}

func (n *nemesis) filler() string { return filepath.Join(n.dir, "cluster", "volumes", "filler") }

// fill takes all room on the disk of the WALs; free gives it back.
func (n *nemesis) fill() error {
	f, err := os.OpenFile(n.filler(), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	end, err := f.Seek(0, 2)
	for piece := int64(ringMiB << 20); piece >= 4096 && err == nil; {
		if e := syscall.Fallocate(int(f.Fd()), 0, end, piece); errors.Is(e, syscall.ENOSPC) {
			piece /= 2
		} else if err = e; err == nil {
			end += piece
		}
	}
	return err
}

func (n *nemesis) free() {
	if err := os.Remove(n.filler()); !errors.Is(err, os.ErrNotExist) {
		n.try("make room", err)
	}
}

// diskFull fills the disk that all rings lie on. They have their room since their birth, so that nobody notices. A node
// that is killed, and whose ring others have recovered, needs a new one: it is refused by name until there is room.
func (n *nemesis) diskFull() error {
	if err := n.fill(); err != nil {
		return err
	}
	defer n.free()
	n.mark("fault", "the disk is full")
	n.lasts(time.Second, 2*time.Second)
	id := n.victim()
	if err := n.cluster.Kill(id); err != nil {
		return err
	}
	n.mark("crash", "node %d is killed", id)
	n.lasts(*lease+2*time.Second, *lease+3*time.Second)
	if err := n.fill(); err != nil { // the ring that was recovered has made room
		return err
	}
	err := n.start(id)
	if err == nil || !strings.Contains(err.Error(), "no space left") && !strings.Contains(err.Error(), "enough space") {
		return err // it had its ring still, or something else is wrong
	}
	n.mark("fault", "node %d finds no room", id)
	n.free()
	return n.start(id)
}

// moody has the store answer as it likes to for a while.
func (n *nemesis) moody(m localcluster.Mood) error {
	before := n.front.Spoiled()
	n.front.SetMood(m)
	n.lasts(3*time.Second, *lease+5*time.Second)
	n.front.SetMood(localcluster.Mood{})
	n.t.Logf("          the store spoiled %d requests", n.front.Spoiled()-before)
	return nil
}

func (n *nemesis) storeThrottles() error { return n.moody(localcluster.Mood{Throttled: 0.9}) }

func (n *nemesis) storeFails() error { return n.moody(localcluster.Mood{Failing: 0.4, Silent: 0.3}) }
