package launch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"
)

// The static credentials and the initial bucket of a Gateway.
const AccessKey, SecretKey, bucket = "weir-local", "weir-local-secret", "weir"

// Gateway is an S3 server, versitygw over a directory. It can be killed and started again on the same address.
type Gateway struct {
	Dir     string
	Program string               // default: WEIR_VERSITYGW, or versitygw from the path
	Addr    string               // default: a free loopback address, set by Start
	Attr    *syscall.SysProcAttr // default: see the function Start
	*Process
}

// Start starts the gateway and waits, for at most a minute, until it listens.
func (g *Gateway) Start(ctx context.Context) (err error) {
	if g.Running() {
		return errors.New("the gateway is already running")
	}
	if g.Addr == "" {
		g.Addr, err = FreeAddr()
	}
	if err := errors.Join(err, os.MkdirAll(filepath.Join(g.Dir, bucket), 0o755)); err != nil {
		return err
	}
	cmd := exec.Command(cmp.Or(g.Program, os.Getenv("WEIR_VERSITYGW"), "versitygw"),
		"--port", g.Addr, "--access", AccessKey, "--secret", SecretKey, "--quiet", "--keep-alive", "posix", g.Dir)
	cmd.Stderr, cmd.SysProcAttr = os.Stderr, g.Attr
	if g.Process, err = Start(cmd); err != nil {
		return fmt.Errorf("start the gateway: %w; run make bin/versitygw and set WEIR_VERSITYGW to its path", err)
	}
	listening := func() bool {
		c, err := net.DialTimeout("tcp", g.Addr, time.Second)
		return err == nil && c.Close() == nil
	}
	if err := g.Await(ctx, time.Minute, listening); err != nil {
		g.Kill()
		return fmt.Errorf("the gateway is not listening on %s: %w", g.Addr, err)
	}
	return nil
}

// GatewayConfig returns the --objstore-config file of a server that reaches a Gateway at addr.
func GatewayConfig(addr string) string {
	return fmt.Sprintf("type: S3\nconfig:\n  bucket: %s\n  endpoint: %s\n  access_key: %s\n  secret_key: %s\n"+
		"  insecure: true\n", bucket, addr, AccessKey, SecretKey)
}
