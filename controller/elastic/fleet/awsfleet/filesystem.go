package awsfleet

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"
)

// Runner runs a command and returns its standard output. The error of a command that exited has an ExitCode method.
type Runner func(ctx context.Context, name string, args ...string) (string, error)

// commands are the programs that filesystem runs.
var commands = []string{"lsblk", "findmnt", "blkid", "mkfs.xfs", "mount", "umount", "dd"}

// SystemRunner returns the Runner for this machine, or an error if a required program is missing.
func SystemRunner() (Runner, error) {
	for _, name := range commands {
		if _, err := exec.LookPath(name); err != nil {
			return nil, fmt.Errorf("%w; install util-linux, xfsprogs and coreutils", err)
		}
	}
	return runCommand, nil
}

// runCommand returns when ctx ends even if the process does not: I/O on a detached device can be uninterruptible.
func runCommand(ctx context.Context, name string, args ...string) (string, error) {
	var out []byte
	done := make(chan error, 1)
	go func() {
		var err error
		out, err = exec.CommandContext(ctx, name, args...).Output()
		done <- err
	}()
	select {
	case <-ctx.Done():
		return "", fmt.Errorf("%s: %w", name, ctx.Err())
	case err := <-done:
		if exit, ok := errors.AsType[*exec.ExitError](err); ok {
			err = fmt.Errorf("%s %s: %w; stderr: %q", name, strings.Join(args, " "), err, exit.Stderr)
		}
		return string(out), err
	}
}

func exitedWith(err error, code int) bool {
	var exit interface{ ExitCode() int }
	return errors.As(err, &exit) && exit.ExitCode() == code
}

// filesystem finds, formats and mounts the block devices of EBS volumes.
type filesystem struct{ run Runner }

// device finds a volume by its NVMe serial number, because the kernel ignores the name given to AttachVolume.
func (f filesystem) device(ctx context.Context, volumeID string) (string, error) {
	out, err := f.run(ctx, "lsblk", "--nodeps", "--noheadings", "--paths", "--output", "NAME,SERIAL")
	if err != nil {
		return "", pendingError{err}
	}
	for line := range strings.Lines(out) {
		if fields := strings.Fields(line); len(fields) == 2 && fields[1] == strings.Replace(volumeID, "-", "", 1) {
			return fields[0], nil
		}
	}
	return "", pendingf("%s is attached but has no NVMe device yet (only Nitro instances are supported)", volumeID)
}

// mountedAt returns the device that is mounted on dir, or "".
func (f filesystem) mountedAt(ctx context.Context, dir string) (string, error) {
	out, err := f.run(ctx, "findmnt", "--noheadings", "--output", "SOURCE", "--mountpoint", dir)
	if exitedWith(err, 1) {
		return "", nil
	}
	return strings.TrimSpace(out), err
}

// formatIfBlank creates a file system only on a device without any signature.
func (f filesystem) formatIfBlank(ctx context.Context, device string) error {
	const noSignature = 2
	_, err := f.run(ctx, "blkid", "--probe", device)
	if exitedWith(err, noSignature) {
		// The caller's deadline must not interrupt mkfs: a partial file system has a signature but cannot be mounted.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
		defer cancel()
		_, err = f.run(ctx, "mkfs.xfs", "-q", device)
	}
	return err
}

// mount mounts device on dir unless it is mounted there and writable. A forced detach leaves a dead mount behind.
func (f filesystem) mount(ctx context.Context, device, dir string) error {
	source, err := f.mountedAt(ctx, dir)
	if err != nil {
		return err
	}
	if source == device {
		if _, err := f.run(ctx, "dd", "if=/dev/null", "of="+dir+"/.weir", "conv=fsync"); err == nil {
			return nil
		}
	}
	if source != "" {
		if _, err := f.run(ctx, "umount", "--lazy", dir); err != nil {
			return retryLaterf("remove the stale mount: %v", err)
		}
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	// A read-write mount replays the journal. nouuid admits a volume whose dead mount is still open.
	if _, err := f.run(ctx, "mount", "-t", "xfs", "-o", "nouuid,noatime", device, dir); err != nil {
		return retryLaterf("%v", err)
	}
	return nil
}

// unmount unmounts dir if necessary and removes the mount point.
func (f filesystem) unmount(ctx context.Context, dir string) error {
	source, err := f.mountedAt(ctx, dir)
	if err != nil {
		return err
	}
	if source != "" {
		if _, err := f.run(ctx, "umount", dir); err != nil {
			return retryLaterf("%v", err)
		}
	}
	_ = os.Remove(dir) // a leftover directory is harmless
	return nil
}
