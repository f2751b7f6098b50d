package clitest

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/security/tlsnet"
)

// PlantedSecret is valid both as a gossip key and as an HTTP token. Tests search for PlantedPrefix, because the YAML
// parser shortens the values that it repeats.
const PlantedPrefix, PlantedSecret = "Zq7Xw9", PlantedPrefix + "PlantedSecretValue01234567"

// SecretFile returns the path of a new file that holds text and a line break.
func SecretFile(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "secret")
	require.NoError(t, os.WriteFile(path, []byte(text+"\n"), 0o600))
	return path
}

// ClusterTLSArgs returns the --cluster-tls flags for files, with a space at each end.
func ClusterTLSArgs(files tlsnet.Files) string {
	return fmt.Sprintf(" --cluster-tls-cert %s --cluster-tls-key %s --cluster-tls-ca %s ", files.Cert, files.Key, files.CA)
}
