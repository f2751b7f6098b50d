package server

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"
)

// httpLogInterval is the least time between two log lines about failed HTTPS handshakes.
const httpLogInterval = 10 * time.Second

// httpErrorHandler limits the rate at which net/http logs failed handshakes, and drops those of TCP probes.
type httpErrorHandler struct {
	slog.Handler

	mu   sync.Mutex
	last time.Time
}

func (h *httpErrorHandler) Handle(ctx context.Context, r slog.Record) error {
	if strings.Contains(r.Message, "TLS handshake error") {
		h.mu.Lock()
		defer h.mu.Unlock()
		if strings.HasSuffix(r.Message, ": EOF") || r.Time.Sub(h.last) < httpLogInterval {
			return nil
		}
		h.last = r.Time
	}
	return h.Handler.Handle(ctx, r)
}
