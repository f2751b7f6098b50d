package launch

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const pollInterval = 2 * time.Millisecond

// Process is a child process that is reaped in the background.
type Process struct {
	cmd    *exec.Cmd
	exited chan struct{}
}

// Start starts cmd. On Linux, unless cmd.SysProcAttr is set, the child gets its own process group and is killed when
// this process exits.
func Start(cmd *exec.Cmd) (*Process, error) {
	cmd.SysProcAttr = cmp.Or(cmd.SysProcAttr, childAttr())
	p, started := &Process{cmd: cmd, exited: make(chan struct{})}, make(chan error)
	go func() {
		runtime.LockOSThread() // the parent-death signal is sent when the starting thread exits
		defer runtime.UnlockOSThread()
		started <- cmd.Start()
		_ = cmd.Wait() // the result is in cmd.ProcessState
		close(p.exited)
	}()
	if err := <-started; err != nil {
		return nil, err
	}
	return p, nil
}

// InOwnersGroup returns the attributes for a child that stays in this process's group, and so keeps its terminal. On
// Linux it is still killed when this process exits.
func InOwnersGroup() *syscall.SysProcAttr {
	attr := childAttr()
	attr.Setpgid = false
	return attr
}

// PID returns the process id.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// CPUTime returns the CPUTimeOf the running process.
func (p *Process) CPUTime() (time.Duration, error) { return CPUTimeOf(p.PID()) }

// CPUTimeOf returns the user and system time of a running process. It needs Linux, which counts both in hundredths of a
// second.
func CPUTimeOf(pid int) (total time.Duration, _ error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, err
	}
	_, afterName, _ := strings.Cut(string(stat), ") ")
	for _, field := range strings.Fields(afterName)[11:13] {
		ticks, err := strconv.Atoi(field)
		if err != nil {
			return 0, err
		}
		total += time.Duration(ticks) * 10 * time.Millisecond
	}
	return total, nil
}

// Memory is the resident set size of a process, in bytes.
type Memory struct{ Resident, Peak int64 }

// Memory returns that of the running process. It needs Linux.
func (p *Process) Memory() (m Memory, _ error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.PID()))
	if err != nil {
		return m, err
	}
	_, sizes, _ := strings.Cut(string(status), "VmHWM:")
	if _, err := fmt.Sscanf(sizes, "%d kB\nVmRSS: %d kB", &m.Peak, &m.Resident); err != nil {
		return m, fmt.Errorf("read the memory of process %d: %w", p.PID(), err)
	}
	return Memory{Resident: m.Resident << 10, Peak: m.Peak << 10}, nil
}

// Signal sends a signal to the process.
func (p *Process) Signal(sig syscall.Signal) error { return p.cmd.Process.Signal(sig) }

// Running reports whether the process has not exited yet. It is false for a nil Process.
func (p *Process) Running() bool {
	if p == nil {
		return false
	}
	select {
	case <-p.exited:
		return false
	default:
		return true
	}
}

// Wait returns the state of the process once it has exited.
func (p *Process) Wait() *os.ProcessState {
	<-p.exited
	return p.cmd.ProcessState
}

// Await polls until done returns true. It fails if the process exits, ctx ends or the timeout passes first.
func (p *Process) Await(ctx context.Context, timeout time.Duration, done func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for running := true; !done(); {
		if !running {
			return fmt.Errorf("process ended with %s", p.Wait())
		}
		select {
		case <-p.exited:
			running = false // poll once more: its output is complete now
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pollInterval):
		}
	}
	return nil
}

// Kill sends SIGKILL and waits for the exit, if the process is running. It kills the whole process group, so that a
// wrapper such as strace takes the server with it.
func (p *Process) Kill() {
	if !p.Running() {
		return
	}
	if p.cmd.SysProcAttr.Setpgid {
		_ = syscall.Kill(-p.PID(), syscall.SIGKILL)
	}
	_ = p.Signal(syscall.SIGKILL) // fails only if it has exited meanwhile
	p.Wait()
}

// Stop sends SIGTERM and fails unless the process exits with status 0. It kills the process after the timeout.
func (p *Process) Stop(timeout time.Duration) error {
	if err := p.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	defer time.AfterFunc(timeout, p.Kill).Stop()
	if state := p.Wait(); !state.Success() {
		return fmt.Errorf("process did not exit cleanly within %s of SIGTERM: %s", timeout, state)
	}
	return nil
}
