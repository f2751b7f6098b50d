package thanosstore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/storehttp"
)

const maxMetadataResponse = 64 << 10

// metadataService is the client of an ECS instance's metadata service.
type metadataService struct {
	endpoint, role string
	transport      *http.Transport // uses no proxy and follows no redirect, so only the endpoint sees secrets
}

func newMetadataService(endpoint, role string) metadataService {
	transport := &http.Transport{DialContext: storehttp.Dial, DisableKeepAlives: true}
	return metadataService{strings.TrimSuffix(endpoint, "/"), role, transport}
}

// credentials fetches the role's current keys. Its errors quote no response, which may hold secrets.
func (m metadataService) credentials(ctx context.Context) (roleKeys, error) {
	keys, err := m.fetch(ctx)
	if err != nil {
		return roleKeys{}, fmt.Errorf("get the credentials of ram_role %q from %s: %w", m.role, m.endpoint, err)
	}
	return keys, nil
}

func (m metadataService) fetch(ctx context.Context) (keys roleKeys, err error) {
	status, token, err := m.request(ctx, http.MethodPut, "/latest/api/token",
		http.Header{"X-Aliyun-Ecs-Metadata-Token-Ttl-Seconds": {"60"}})
	if err != nil {
		return keys, err
	}
	header := http.Header{}
	if status == http.StatusOK { // only the security hardening mode needs a token
		header.Set("X-Aliyun-Ecs-Metadata-Token", strings.TrimSpace(string(token)))
	}
	path := "/latest/meta-data/ram/security-credentials/" + url.PathEscape(m.role)
	status, body, err := m.request(ctx, http.MethodGet, path, header)
	if err != nil {
		return keys, err
	}
	if status != http.StatusOK {
		return keys, objectstore.Denied(fmt.Errorf(
			"status %d; attach the role to this instance, or correct ram_role and metadata_endpoint", status))
	}
	err = json.Unmarshal(body, &keys)
	complete := keys.AccessKeyID != "" && keys.AccessKeySecret != "" && keys.SecurityToken != ""
	if err != nil || !complete || keys.Expiration.IsZero() {
		return keys, objectstore.Denied(errors.New("the response has no credentials; check metadata_endpoint"))
	}
	return keys, nil
}

// request returns the status and body of a response, or an error if the service is unavailable.
func (m metadataService) request(ctx context.Context, method, path string, header http.Header) (int, []byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, m.endpoint+path, nil)
	if err != nil {
		return 0, nil, err
	}
	req.Header = header
	resp, err := m.transport.RoundTrip(req)
	if err != nil {
		return 0, nil, err
	}
	defer func() { _ = resp.Body.Close() }() // the result is decided by then
	if resp.StatusCode == http.StatusTooManyRequests || resp.StatusCode >= http.StatusInternalServerError {
		return 0, nil, fmt.Errorf("status %d", resp.StatusCode)
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxMetadataResponse))
	return resp.StatusCode, body, err
}
