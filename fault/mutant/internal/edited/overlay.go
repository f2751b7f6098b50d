package edited

import (
	"encoding/json"
	"os"
	"path/filepath"
)

// WriteOverlay writes the files to dir, and returns the path of an overlay.json for `go build -overlay`.
func WriteOverlay(dir string, files map[string]string) (string, error) {
	replace := map[string]string{}
	for name, text := range files {
		copied := filepath.Join(dir, name+".txt") // not .go, which ./... and gofmt would pick up
		if err := os.MkdirAll(filepath.Dir(copied), 0o755); err != nil {
			return "", err
		}
		if err := os.WriteFile(copied, []byte(text), 0o644); err != nil {
			return "", err
		}
		replace[name] = copied
	}
	index, err := json.MarshalIndent(struct{ Replace map[string]string }{replace}, "", "\t")
	if err != nil {
		return "", err
	}
	overlay := filepath.Join(dir, "overlay.json")
	return overlay, os.WriteFile(overlay, index, 0o644)
}
