package devrun

import (
	"os"
	"os/exec"
	"strings"
	"syscall"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/internal/harness/launch"
)

// runCommand runs the user's command to its end, and returns its status as a shell would.
func runCommand(args, environment []string, signals <-chan os.Signal) (status int, _ error) {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = append(os.Environ(), environment...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	if hasTerminal() {
		// In a process group of its own, the command could not read the terminal, as a debugger must.
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	child, err := launch.Start(cmd)
	if err != nil {
		return 0, err
	}
	exited := make(chan *os.ProcessState)
	go func() { exited <- child.Wait() }()
	hasOwnGroup := cmd.SysProcAttr.Setpgid
	for {
		select {
		case sig := <-signals:
			if hasOwnGroup {
				_ = syscall.Kill(-child.PID(), sig.(syscall.Signal)) // it may have ended just now
			} else if sig != os.Interrupt { // the terminal has sent that to both, and a second would abort a cleanup
				_ = child.Signal(sig.(syscall.Signal))
			}
		case state := <-exited:
			if hasOwnGroup {
				_ = syscall.Kill(-child.PID(), syscall.SIGKILL) // most commands leave no process behind
			}
			return statusOf(state), nil
		}
	}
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
