package cli

import (
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/weirmq/weir/internal/security/tlsnet"
)

// StopSignals are the signals that end a client command in good order. They include SIGHUP, which means that its
// terminal has closed, unless it runs under nohup.
func StopSignals() []os.Signal {
	if signal.Ignored(syscall.SIGHUP) {
		return []os.Signal{os.Interrupt, syscall.SIGTERM}
	}
	return []os.Signal{os.Interrupt, syscall.SIGTERM, syscall.SIGHUP}
}

// DiscardSignal takes away a signal's default action. Unlike with signal.Ignore, child processes keep it.
func DiscardSignal(sig os.Signal) { signal.Notify(make(chan os.Signal, 1), sig) }

// surviveHangup keeps SIGHUP from killing a command: one that watches StopSignals stops in good order, even if its
// terminal sends two, and any other finishes its work.
func surviveHangup() {
	if !signal.Ignored(syscall.SIGHUP) {
		DiscardSignal(syscall.SIGHUP)
	}
}

// ReloadOnHangup acknowledges SIGHUP in a server's log. The owners of the files reload them through OnHangup.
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

// LoadServerTLS loads TLS files that SIGHUP reloads.
func LoadServerTLS(files tlsnet.Files, log *slog.Logger) (*tlsnet.Credentials, error) {
	credentials, err := tlsnet.Load(files, log)
	if err == nil {
		OnHangup(credentials.Reload)
	}
	return credentials, err
}
