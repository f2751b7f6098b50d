package oshost

import (
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// directFlag asks open(2) for I/O past the page cache.
const directFlag = unix.O_DIRECT

// directAlign returns what direct I/O on f asks of offset, length and memory, or 0 when f cannot do it.
func directAlign(f *os.File) (int, error) {
	const common = 4096 // kernels before 6.1 do not tell: the page is a multiple of all usual block sizes
	align := common
	err := control(f, func(fd int) error {
		var st unix.Statx_t
		err := unix.Statx(fd, "", unix.AT_EMPTY_PATH, unix.STATX_DIOALIGN, &st)
		if err == nil && st.Mask&unix.STATX_DIOALIGN != 0 {
			align = int(max(st.Dio_offset_align, st.Dio_mem_align))
			if st.Dio_offset_align == 0 || st.Dio_mem_align == 0 { // either says that the file has no direct I/O
				align = 0
			}
		}
		return nil // an old kernel's refusal leaves the common case
	})
	return align, err
}

// adviseHugePages asks for transparent huge pages. A kernel without them refuses, and p keeps small pages.
func adviseHugePages(p []byte) { _ = unix.Madvise(p, unix.MADV_HUGEPAGE) }

// datasync is fdatasync(2).
func datasync(f *os.File) error {
	return control(f, func(fd int) error {
		for {
			if err := unix.Fdatasync(fd); err != unix.EINTR {
				return err
			}
		}
	})
}

// reserve makes f longer by n bytes from its end on, which read as zero and have their room on the medium.
// ErrUnsupported: the file system cannot, and f is as it was.
func reserve(f *os.File, end, n int64) error {
	return control(f, func(fd int) error {
		for {
			if err := unix.Fallocate(fd, 0, end, n); err != unix.EINTR {
				return err
			}
		}
	})
}

// netFS are the magic numbers of file systems whose server may outlive or replace their client's view, so
// that a lock or a sync proves less than on a local disk (linux/magic.h).
var netFS = map[uint32]string{
	0x6969:     "nfs",
	0x517B:     "smb",
	0xFF534D42: "cifs",
	0xFE534D42: "smb2",
	0x5346414F: "afs",
	0x6B414653: "afs",
	0x73757245: "coda",
	0x01021997: "9p",
	0x00C36400: "ceph",
	0x65735546: "fuse",
	0x01161970: "gfs2",
	0x7461636F: "ocfs2",
	0x0BD00BD0: "lustre",
	0x47504653: "gpfs",
	0x19830326: "beegfs",
	0x20030528: "orangefs",
	0x786F4256: "vboxsf",
}

// NetworkFS names the file system at path and reports whether it is, or with FUSE may be, served over a
// network. Such a file system must not hold a volume: its locks do not prove that the last holder is dead.
// The name is "" for a local one. path must exist.
func NetworkFS(path string) (name string, is bool, err error) {
	var st unix.Statfs_t
	if err := unix.Statfs(path, &st); err != nil {
		return "", false, fmt.Errorf("oshost: inspect the file system of %s: %w", path, err)
	}
	name, is = netFS[uint32(st.Type)]
	return name, is, nil
}

// space returns the bytes an ordinary user may still write below path, and all bytes.
func space(path string) (free, total int64, err error) {
	var st unix.Statfs_t
	if err := unix.Statfs(path, &st); err != nil {
		return 0, 0, err
	}
	return blockBytes(st.Bavail, st.Frsize), blockBytes(st.Blocks, st.Frsize), nil
}

func birthTime(path string) (time.Time, error) {
	var st unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_BTIME, &st); err != nil {
		return time.Time{}, err
	}
	if st.Mask&unix.STATX_BTIME == 0 || st.Btime.Sec == 0 {
		return time.Time{}, errors.ErrUnsupported
	}
	return time.Unix(st.Btime.Sec, int64(st.Btime.Nsec)), nil
}

// onlyHandle reports whether no process has f's file open otherwise. Only then does the kernel grant a write lease.
func onlyHandle(f *os.File) bool {
	return control(f, func(fd int) error {
		if _, err := unix.FcntlInt(uintptr(fd), unix.F_SETLEASE, unix.F_WRLCK); err != nil {
			return err
		}
		_, err := unix.FcntlInt(uintptr(fd), unix.F_SETLEASE, unix.F_UNLCK)
		return err
	}) == nil
}

// limitUnsent bounds the bytes that c queues before it can send them; 0 restores the system's default. A failure costs
// only speed.
func limitUnsent(c *net.TCPConn, bytes int) {
	if raw, err := c.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, bytes) })
	}
}
