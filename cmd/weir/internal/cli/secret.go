package cli

import (
	"errors"
	"fmt"
	"os"
	"strings"
)

// ReadSecret reads the file that a flag names, without surrounding white space. Its errors omit the path, which is
// the secret itself when an operator confuses a flag with its file variant.
func ReadSecret(flag, path string) (string, error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return "", fmt.Errorf("--%s: read the file: %w", flag, errors.Unwrap(err))
	}
	secret := strings.TrimSpace(string(raw))
	if secret == "" {
		return "", fmt.Errorf("--%s: the file is empty", flag)
	}
	return secret, nil
}
