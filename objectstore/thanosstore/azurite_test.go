//go:build integration

package thanosstore

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/harness/launch"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

const azuriteKey = "d2Vpci10ZXN0LWtleQ=="

// startAzurite starts the Azure Storage emulator on a free loopback port and returns its connection string.
func startAzurite(t *testing.T) string {
	cmd := exec.Command("azurite-blob", "--disableTelemetry", "--silent", "--inMemoryPersistence",
		"--skipApiVersionCheck", "--blobHost", "127.0.0.1", "--blobPort", "0")
	cmd.Dir, cmd.Stderr = t.TempDir(), os.Stderr
	cmd.Env = append(os.Environ(), "AZURITE_ACCOUNTS=weir:"+azuriteKey, "APPLICATION_INSIGHTS_NO_STATSBEAT=true")
	var server launch.Server
	url, err := server.Start(cmd, "successfully listens on ", 2*time.Minute)
	require.NoError(t, err, "make stores installs Azurite and runs this test")
	t.Cleanup(server.Kill)
	return fmt.Sprintf("AccountName=weir;AccountKey=%s;BlobEndpoint=%s/weir", azuriteKey, url)
}

// changingBody has another byte each time it is read, as if it were corrupted after its checksum was taken.
type changingBody struct{ opened byte }

func (*changingBody) Size() int64 { return 1 }
func (b *changingBody) Open(*host.Scope) io.Reader {
	b.opened++
	return bytes.NewReader([]byte{b.opened})
}

func TestAzureConformsOnAzurite(t *testing.T) {
	connection, n := startAzurite(t), 0
	open := func(t *testing.T) *Store {
		n++
		s, h := azureWith(t, fmt.Sprint("container-", n), connection), newHost(t)
		require.ErrorContains(t, objectstore.Probe(h.Root(), h, s), "does not exist")
		s.bucket.(*azureBucket).create.Store(true)
		require.NoError(t, objectstore.Probe(h.Root(), h, s))
		return s
	}
	conforms(t, open)

	s := open(t)
	require.NoError(t, s.Put(nil, "k", objectstore.BytesBody([]byte("x"))))
	large := objectstore.BytesBody(make([]byte, 7<<20))
	require.ErrorIs(t, s.PutIfAbsent(nil, "k", large), objectstore.ErrExists)
	info, err := s.Head(nil, "k")
	require.NoError(t, err)
	require.EqualValues(t, 1, info.Size)

	err = s.Put(nil, "corrupt", new(changingBody))
	require.ErrorContains(t, err, "status 400")
	require.False(t, objectstore.Definite(err), "corruption in transit is retried")
	_, err = s.Head(nil, "corrupt")
	require.ErrorIs(t, err, objectstore.ErrNotFound)

	err = azureWith(t, "Not_Valid", connection).Put(nil, "k", objectstore.BytesBody(nil))
	require.ErrorIs(t, err, objectstore.ErrTerminal)
	require.ErrorContains(t, err, "lowercase letters")

	wrongKey := azureWith(t, "container-1", strings.Replace(connection, azuriteKey, "d3Jvbmc=", 1))
	require.ErrorIs(t, wrongKey.Delete(nil, "k"), objectstore.ErrDenied)
}
