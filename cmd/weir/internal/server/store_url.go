package server

import (
	"fmt"
	"os"

	"github.com/weirmq/weir/objectstore/storefile"
)

// checkStoreFlag refuses a bad URL, and a store that the build lacks. Commands call it before they write anything, and
// before any message repeats the value: only a valid URL is sure to hold no secret.
func (c Clouds) checkStoreFlag(flag, value string) error {
	if !storefile.IsURL(value) {
		return c.refuseUnlinkedStore(flag, value)
	}
	file, err := storefile.ParseURL(value, os.Getenv)
	if err == nil {
		_, err = c.CheckStoreFile(file)
	}
	if err != nil {
		return fmt.Errorf("--%s: %w", flag, err)
	}
	return nil
}
