package devrun

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/internal/harness/launch"
)

// ending is how the run of a seed has ended.
type ending struct {
	status int
	signal syscall.Signal // the last that has asked weir to stop, or 0
}

// runCommand runs the user's command to its end, and returns its status as a shell would. mark is a variable of its
// environment that no other process has, by which the processes that it has started are found.
func runCommand(args, environment []string, mark string, signals <-chan os.Signal) (end ending, _ error) {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = append(os.Environ(), environment...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	// In a process group of its own, the command could not read the terminal, as a debugger must.
	cmd.SysProcAttr = launch.InOwnersGroup()
	child, err := launch.Start(cmd)
	if err != nil {
		return end, err
	}
	exited := make(chan *os.ProcessState)
	go func() { exited <- child.Wait() }()
	// A terminal sends Ctrl-C to the command too, and a second signal would abort its cleanup.
	skipsInterrupt := hasTerminal()
	for {
		select {
		case sig := <-signals:
			end.signal = sig.(syscall.Signal)
			if sig == os.Interrupt && skipsInterrupt {
				skipsInterrupt = false
				continue
			}
			if !slices.Contains(signalMarked(mark, sig.(syscall.Signal)), child.PID()) {
				_ = child.Signal(sig.(syscall.Signal)) // it may have ended just now
			}
		case state := <-exited:
			signalMarked(mark, syscall.SIGKILL)
			end.status = statusOf(state)
			return end, nil
		}
	}
}

// signalMarked sends a signal to the processes that have a variable in their environment, and returns their ids. It
// finds them only on Linux.
func signalMarked(variable string, sig syscall.Signal) (pids []int) {
	processes, _ := os.ReadDir("/proc")
	for _, process := range processes {
		pid, err := strconv.Atoi(process.Name())
		if err != nil {
			continue
		}
		environment, _ := os.ReadFile(filepath.Join("/proc", process.Name(), "environ")) // it may be another user's
		if slices.Contains(strings.Split(string(environment), "\x00"), variable) && syscall.Kill(pid, sig) == nil {
			pids = append(pids, pid)
		}
	}
	return pids
}

func hasTerminal() bool {
	terminal, err := os.Open("/dev/tty")
	return err == nil && terminal.Close() == nil
}

func statusOf(state *os.ProcessState) int {
	if wait := state.Sys().(syscall.WaitStatus); wait.Signaled() {
		return statusOfSignals + int(wait.Signal())
	}
	return state.ExitCode()
}

// shellLine quotes arguments for a POSIX shell.
func shellLine(args []string) string {
	words := make([]string, len(args))
	for i, arg := range args {
		words[i] = cli.ShellQuote(arg)
	}
	return strings.Join(words, " ")
}
