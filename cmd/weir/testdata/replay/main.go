// Command replay prints the metadata snapshot that a data directory's log replays to. The fixture generator builds it
// inside the released source tree.
package main

import (
	"log"
	"log/slog"
	"os"

	"github.com/weirmq/weir/controller"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host/oshost"
)

func main() {
	h, err := oshost.New(oshost.Config{Data: os.Args[1], Log: slog.DiscardHandler})
	check(err)
	c, err := controller.Open(h.Root(), h, controller.Config{LogBytes: 64 << 20})
	check(err)
	check(c.Close(h.Root()))
	c.Read(func(s *metadata.State) { _, err = os.Stdout.Write(s.Snapshot()) })
	check(err)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
