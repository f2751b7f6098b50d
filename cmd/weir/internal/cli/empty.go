package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// ErrEmptySetting follows the name of a flag or a variable. A script or a template whose variable is unset leaves it
// empty, and its default could then be another store, no login, or every topic.
var ErrEmptySetting = errors.New("the value is empty; give it one, or remove the setting to use its default")

// MayBeEmpty reports whether the empty value of a flag means something: a closed port, a machine without a zone, a
// record without a key, or a client without an id.
func MayBeEmpty(flag string) bool {
	return slices.Contains([]string{"http", "gossip-listen", "rack", "key", "client-id"}, flag)
}

// RefuseEmptyFlags checks a command line. Flags of other types than text and lists refuse "" themselves.
func RefuseEmptyFlags(f *pflag.FlagSet) (err error) {
	f.Visit(func(flag *pflag.Flag) {
		isText := strings.HasPrefix(flag.Value.Type(), "string") && flag.NoOptDefVal == ""
		empty := isText && flag.Value.String() == ""
		if list, isList := flag.Value.(pflag.SliceValue); isList {
			empty = strings.Join(list.GetSlice(), "") == ""
		}
		if empty && !MayBeEmpty(flag.Name) {
			err = fmt.Errorf("--%s: %w", flag.Name, ErrEmptySetting)
		}
	})
	return err
}
