//go:build integration

package mqtt

import (
	"fmt"
	"net"
	"testing"

	"github.com/eclipse/paho.golang/paho"

	"github.com/weirmq/weir/jepsen/clients/internal/standalone"
)

func TestTheLongestKeepAliveIsASetting(t *testing.T) {
	t.Parallel()
	s := standalone.Start(t, program, "--mqtt-listen", "127.0.0.1:0", "--mqtt-keep-alive", "30s")
	for asked, want := range map[uint16]string{0: "30", 10: "as asked", 30: "as asked", 600: "30"} {
		conn, err := net.Dial("tcp", s.Addr("mqtt"))
		check(t, err)
		client := paho.NewClient(paho.ClientConfig{Conn: conn, PacketTimeout: patience})
		ack, err := client.Connect(t.Context(), &paho.Connect{CleanStart: true, KeepAlive: asked})
		check(t, err)
		got := "as asked"
		if granted := ack.Properties.ServerKeepAlive; granted != nil {
			got = fmt.Sprint(*granted)
		}
		equal(t, got, want)
		check(t, client.Disconnect(&paho.Disconnect{}))
	}
}
