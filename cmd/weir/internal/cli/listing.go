package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
)

// WithJSON adds --json to a command that prints a listing.
func WithJSON(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().Bool("json", false, "print JSON")
	return cmd
}

// PrintResult prints value as JSON if the command has --json, and otherwise calls text.
func PrintResult[T any](cmd *cobra.Command, value T, text func(io.Writer) error) error {
	if wanted, _ := cmd.Flags().GetBool("json"); !wanted {
		return text(cmd.OutOrStdout())
	}
	out := json.NewEncoder(cmd.OutOrStdout())
	out.SetIndent("", "  ")
	out.SetEscapeHTML(false)
	return out.Encode(value)
}

// tableRow is a row of a listing.
type tableRow interface{ Cells() []string }

// PrintListing prints rows as a JSON array or as a table. header is separated by tabs.
func PrintListing[R tableRow](cmd *cobra.Command, header string, rows []R) error {
	return PrintResult(cmd, append([]R{}, rows...), func(w io.Writer) error { return PrintTable(w, header, rows) })
}

func PrintTable[R tableRow](w io.Writer, header string, rows []R) error {
	out := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(out, header) // Flush reports a failed write
	for _, row := range rows {
		cells := row.Cells()
		for i := range cells {
			cells[i] = Printable(cells[i])
		}
		_, _ = fmt.Fprintln(out, strings.Join(cells, "\t"))
	}
	return out.Flush()
}

// Printable quotes a name that would otherwise break a table or send commands to the terminal.
func Printable(s string) string {
	if strings.ContainsFunc(s, func(r rune) bool { return !strconv.IsPrint(r) || r == '\uFFFD' }) {
		return strconv.Quote(s)
	}
	return s
}

func Decimal[N int | int32 | int64](n N) string { return strconv.FormatInt(int64(n), 10) }

// KafkaError adds the broker's message to the error of one element of a response.
func KafkaError(err error, message string) error {
	if err == nil || message == "" {
		return err
	}
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		err = errorCode{code}
	}
	return fmt.Errorf("%w: %s", err, Printable(message))
}

// errorCode leaves out the client library's description of a code, which may contradict the broker's message.
type errorCode struct{ code *kerr.Error }

func (e errorCode) Error() string { return e.code.Message }
func (e errorCode) Unwrap() error { return e.code }
