package main

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// disk measures what a sync costs on the servers' disk without any server.
type disk struct {
	f   *os.File
	mem []byte // diskWrite random bytes
	at  int64
}

const (
	diskRing  = 64 << 20
	diskBlock = 4096
	// diskWrite is large enough that the sync after it costs little bandwidth.
	diskWrite = 8 << 20
)

// openDisk makes a file that was written once, as the servers' rings are.
func openDisk(dir string) (*disk, error) {
	f, err := os.OpenFile(filepath.Join(dir, "sync"), os.O_RDWR|os.O_CREATE|os.O_TRUNC|unix.O_DIRECT, 0o644)
	if err != nil {
		return nil, err
	}
	mem, err := unix.Mmap(-1, 0, diskWrite, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return nil, err
	}
	rand.Read(mem)
	for at := int64(0); at < diskRing; at += int64(len(mem)) {
		if _, err := f.WriteAt(mem, at); err != nil {
			return nil, err
		}
	}
	return &disk{f: f, mem: mem}, f.Sync()
}

// syncs returns how many times a second 4 KiB can be written and synced, measured for d.
func (k *disk) syncs(d time.Duration) (float64, error) { return k.syncedWrites(diskBlock, d) }

// syncedWrites returns how many times a second size bytes can be written and synced, measured for d.
func (k *disk) syncedWrites(size int, d time.Duration) (float64, error) {
	began := time.Now()
	n := 0
	for time.Since(began) < d {
		if _, err := k.f.WriteAt(k.mem[:size], k.at); err != nil {
			return 0, err
		}
		if err := unix.Fdatasync(int(k.f.Fd())); err != nil {
			return 0, err
		}
		k.at = (k.at + int64(size)) % diskRing
		n++
	}
	return float64(n) / time.Since(began).Seconds(), nil
}

// syncedBandwidth returns how many bytes a second the disk of dir can write and sync, measured for d.
func syncedBandwidth(dir string, d time.Duration) (float64, error) {
	k, err := openDisk(dir)
	if err != nil {
		return 0, fmt.Errorf("measure the disk with direct I/O: %w; choose another --dir", err)
	}
	writes, err := k.syncedWrites(diskWrite, d)
	return writes * diskWrite, errors.Join(err, unix.Munmap(k.mem), k.f.Close(), os.Remove(k.f.Name()))
}

// diskShare formats a disk's synced bandwidth and the share of it that a rate reaches, as two cells of a table.
func diskShare(rate, bandwidth float64) string {
	return fmt.Sprintf("%.0f MB/s | %s", bandwidth/1e6, percent(rate/bandwidth))
}
