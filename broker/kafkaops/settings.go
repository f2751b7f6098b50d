package kafkaops

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirmq/weir/internal/units"
)

// SettingValue converts units such as 7d and 1GiB to the number that a setting takes. It returns other values as
// they are.
func SettingValue(key, value string) string {
	if d, err := units.Duration(value); err == nil && strings.HasSuffix(key, ".ms") {
		return strconv.FormatInt(d.Milliseconds(), 10)
	}
	if n, err := units.Size(value); err == nil && strings.HasSuffix(key, ".bytes") {
		return strconv.FormatInt(n, 10)
	}
	return value
}

// ResponseError returns the error of one element of a response, with the broker's message in place of the code's
// general description.
func ResponseError(code int16, message *string) error {
	err := kerr.TypedErrorForCode(code)
	switch {
	case err == nil:
		return nil
	case message == nil || *message == "":
		return err
	}
	return &explainedError{err, *message}
}

type explainedError struct {
	code    *kerr.Error
	message string
}

func (e *explainedError) Error() string { return fmt.Sprintf("%s (%s)", e.message, e.code.Message) }
func (e *explainedError) Unwrap() error { return e.code }
