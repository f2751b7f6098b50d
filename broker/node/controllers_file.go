package node

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/internal/host"
)

// The controllers file caches the controllers' addresses, so that a restart does not depend on the member that the
// node first joined through. It is only a hint: errors are logged and never stop the node.
const (
	controllersFile     = "controllers"
	controllersHeader   = "weir-controllers 1\n"
	controllersBytesMax = 64 << 10
	controllersInterval = 5 * time.Second // between checks for changed addresses
)

var errCorruptControllers = errors.New("the file is corrupt or has a newer format")

// encodeControllers returns the file's content: the header line, one line for each address, and a checksum line.
func encodeControllers(addresses []string) []byte {
	body := controllersHeader + strings.Join(addresses, "\n") + "\n"
	return fmt.Appendf(nil, "%scrc32c %08x\n", body, checksum(body))
}

func decodeControllers(raw []byte) ([]string, error) {
	lines := strings.Split(string(raw), "\n")
	if len(lines) < 4 { // the header, an address, the checksum, and the empty string after the last newline
		return nil, errCorruptControllers
	}
	addresses := lines[1 : len(lines)-2]
	if !slices.Equal(encodeControllers(addresses), raw) {
		return nil, errCorruptControllers
	}
	return addresses, nil
}

func readControllers(vol host.Volume) ([]string, error) {
	f, err := vol.Open(controllersFile, host.ReadOnly)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // nothing was written
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	raw := make([]byte, min(size, controllersBytesMax))
	if _, err := f.ReadAt(raw, 0); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	return decodeControllers(raw)
}

// loadControllers returns the cached addresses, if there are any.
func (n *Node) loadControllers() []string {
	addresses, err := readControllers(n.node)
	if err != nil && !errors.Is(err, host.ErrNotExist) {
		n.h.Log().Warn("ignoring the cached controller addresses", "file", controllersFile, "error", err)
	}
	return addresses
}

func (n *Node) storeControllers(addresses []string) {
	if err := replaceFile(n.node, controllersFile+".new", controllersFile, encodeControllers(addresses)); err != nil {
		n.h.Log().Warn("failed to cache the controller addresses; the next start may depend on --join", "error", err)
	}
}

// trackControllers keeps the file of a broker-only node current until sc ends.
func (n *Node) trackControllers(sc *host.Scope) {
	stored, _ := readControllers(n.node) // an unreadable file is replaced
	for {
		if current := n.client.Controllers(); len(current) > 0 && !slices.Equal(current, stored) {
			n.storeControllers(current)
			stored = current
		}
		if n.h.Sleep(sc, controllersInterval) != nil {
			return
		}
	}
}
