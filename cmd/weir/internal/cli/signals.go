package cli

import (
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/weirmq/weir/internal/security/tlsnet"
)

// StopSignals returns the signals on which a client command shuts down cleanly. They include SIGHUP, which means that
// the command's terminal has closed, unless the process ignores SIGHUP, as it does under nohup.
func StopSignals() []os.Signal {
	if signal.Ignored(syscall.SIGHUP) {
		return []os.Signal{os.Interrupt, syscall.SIGTERM}
	}
	return []os.Signal{os.Interrupt, syscall.SIGTERM, syscall.SIGHUP}
}

// DiscardSignal keeps sig from having its default action, such as killing the process, by delivering it to a channel
// that nobody reads. signal.Ignore would do that too, but child processes would then ignore the signal as well.
func DiscardSignal(sig os.Signal) { signal.Notify(make(chan os.Signal, 1), sig) }

// surviveHangup keeps SIGHUP from killing a command. A command that watches StopSignals then shuts down cleanly, even
// if its terminal sends a second SIGHUP, and any other command finishes its work. If SIGHUP is already ignored it is
// left alone, because a handler would hide that fact from StopSignals.
func surviveHangup() {
	if !signal.Ignored(syscall.SIGHUP) {
		DiscardSignal(syscall.SIGHUP)
	}
}

// ReloadOnHangup makes a server log each SIGHUP, and survive SIGPIPE. It reloads nothing itself: the code that loads a
// certificate or key file registers the reload of that file with OnHangup.
func ReloadOnHangup() {
	DiscardSignal(syscall.SIGPIPE) // a hangup also ends the reader in `weir server 2>&1 | tee log`
	OnHangup(func() {
		StderrLog().Info("SIGHUP: reloading certificates and OAuth keys; other settings need a restart")
	})
}

// OnHangup calls reload after each SIGHUP, for the life of the process.
func OnHangup(reload func()) {
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	go func() {
		for range hangups {
			reload()
		}
	}()
}

// LoadServerTLS loads a server's TLS files, and arranges for each SIGHUP to reload them.
func LoadServerTLS(files tlsnet.Files, log *slog.Logger) (*tlsnet.Credentials, error) {
	credentials, err := tlsnet.Load(files, log)
	if err == nil {
		OnHangup(credentials.Reload)
	}
	return credentials, err
}
