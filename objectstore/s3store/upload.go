package s3store

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/confirm"
	"github.com/weirmq/weir/objectstore/storehttp"
)

// needsContentMD5 reports whether uploads carry Content-MD5 instead of a CRC32C: by configuration, or because the
// service does not take that checksum.
func needsContentMD5(cfg objectstore.S3Config) bool {
	name, _, _ := strings.Cut(strings.ToLower(cfg.Endpoint), ":")
	return cfg.SendContentMD5 || cfg.SignatureV2 || name == "storage.googleapis.com" ||
		strings.HasSuffix(name, ".aliyuncs.com") || strings.HasSuffix(name, ".r2.cloudflarestorage.com")
}

// uploadOptions returns the options common to all uploads. Every upload has a checksum, because some servers
// (versitygw 1.8.0) store a plain body that ends early as a shorter object. The default, a CRC32C, needs at most one
// pass over the body and a twentieth of the CPU time of SHA-256 chunk signatures.
func uploadOptions(cfg objectstore.S3Config) (minio.PutObjectOptions, error) {
	opts := minio.PutObjectOptions{DisableMultipart: true, DisableContentSha256: true}
	if !needsContentMD5(cfg) {
		opts.Checksum = minio.ChecksumCRC32C
	}
	opts.UserMetadata = maps.Clone(cfg.UserMetadata)
	for name, value := range cfg.UserMetadata {
		if strings.EqualFold(name, "X-Amz-Storage-Class") {
			opts.StorageClass = value
			delete(opts.UserMetadata, name)
		}
	}
	var err error
	if opts.ServerSideEncryption, err = newEncryption(cfg.SSE); err != nil {
		return opts, fmt.Errorf("sse_config: %w", err)
	}
	return opts, nil
}

func newEncryption(cfg objectstore.SSEConfig) (encrypt.ServerSide, error) {
	switch cfg.Type {
	case "":
		return nil, nil
	case "SSE-S3":
		return encrypt.NewSSE(), nil
	case "SSE-KMS":
		if len(cfg.KMSContext) == 0 { // a nil map would be sent as "null", which AWS rejects
			return encrypt.NewSSEKMS(cfg.KMSKeyID, nil)
		}
		return encrypt.NewSSEKMS(cfg.KMSKeyID, cfg.KMSContext)
	case "SSE-C":
		key, err := os.ReadFile(cfg.KeyFile)
		if err != nil {
			return nil, err
		}
		if len(key) != 32 {
			return nil, fmt.Errorf("%s has %d bytes, must be a raw 32-byte key with no newline", cfg.KeyFile, len(key))
		}
		return encrypt.NewSSEC(key)
	}
	return nil, fmt.Errorf("type %q is unknown", cfg.Type)
}

// upload sends body in one request, with its checksum in a header. A checksum in a trailer would need chunked encoding,
// whose framing some servers (rclone 1.73) store as part of the object. If the body does not know the checksum, upload
// reads it twice instead of buffering it.
func (s *Store) upload(
	ctx context.Context, sc *host.Scope, op objectstore.Op, key string, body objectstore.Body,
) error {
	opts := *s.putOptions
	opts.UserMetadata = maps.Clone(opts.UserMetadata) // minio-go adds to it
	if op == objectstore.OpPutIfAbsent {
		opts.SetMatchETagExcept("*")
	}
	var contentMD5 string
	if opts.Checksum.IsSet() {
		crc, err := crc32cOf(sc, body)
		if err != nil {
			return err
		}
		sendCRCInHeader(&opts, crc)
	} else {
		sum := md5.New()
		if err := storehttp.Checksum(sc, body, sum); err != nil {
			return err
		}
		contentMD5 = base64.StdEncoding.EncodeToString(sum.Sum(nil))
	}
	r, err := storehttp.OpenBody(sc, body)
	if err != nil {
		return err
	}
	info, err := s.core.PutObject(ctx, s.bucket, key, r, body.Size(), contentMD5, "", opts)
	if err = r.Stop(err); err != nil {
		return s.noteRejection(err)
	}
	// A response without the checksum may come from a proxy that has dropped it. Content-MD5 is never repeated.
	repeated := info.ChecksumCRC32C == opts.UserMetadata[minio.ChecksumCRC32C.Key()] || contentMD5 != ""
	if repeated && s.verifies.Load() && body.Size() > readBackBytes {
		confirm.Verified(body)
	}
	return nil
}

// readBackBytes is the size up to which an upload is read back from any server. That takes little longer than a HEAD.
const readBackBytes = 1 << 20

// noteRejection learns from the error of a PUT that the server verifies checksums. objectstore.Probe sends a wrong one.
func (s *Store) noteRejection(err error) error {
	switch minio.ToErrorResponse(err).Code {
	case "BadDigest", "InvalidDigest", "XAmzContentChecksumMismatch":
		s.verifies.Store(true)
		return fmt.Errorf("%w: %w", objectstore.ErrChecksum, err)
	}
	return err
}

func crc32cOf(sc *host.Scope, body objectstore.Body) (uint32, error) {
	if crc, known := objectstore.KnownCRC32C(body); known {
		return crc, nil
	}
	sum := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	err := storehttp.Checksum(sc, body, sum)
	return sum.Sum32(), err
}

// sendCRCInHeader makes an upload send its CRC32C in a header, and keeps minio-go from adding a trailer.
func sendCRCInHeader(opts *minio.PutObjectOptions, crc uint32) {
	if opts.UserMetadata == nil {
		opts.UserMetadata = map[string]string{}
	}
	opts.UserMetadata[opts.Checksum.Key()] = base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, crc))
	opts.Checksum = minio.ChecksumNone
}

// readOptions returns the options of a GET or HEAD. minio-go sends encryption headers on reads only for SSE-C.
func (s *Store) readOptions() minio.GetObjectOptions {
	return minio.GetObjectOptions{ServerSideEncryption: s.putOptions.ServerSideEncryption}
}
