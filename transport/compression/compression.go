// Package compression decompresses the bodies that remoting clients have compressed, for tools and gRPC consumers.
package compression

import (
	"bytes"
	"cmp"
	"compress/zlib"
	"fmt"
	"io"

	"raftmq/commitlog/record"
	"raftmq/transport/api"
	"raftmq/transport/remoting"

	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// Bits of sysFlag that name the kind of compression (RocketMQ's MessageSysFlag).
const (
	compressionMask = 0x7 << 8

	compressionDefault = 0 << 8 // zlib, of clients older than the bits
	compressionLZ4     = 1 << 8 // frame format, as lz4-java's LZ4FrameOutputStream writes it
	compressionZstd    = 2 << 8
	compressionZlib    = 3 << 8
)

// Name names what a body was compressed with, "" for nothing.
func Name(sysFlag int32) string {
	if sysFlag&record.SysFlagCompressed == 0 {
		return ""
	}
	switch sysFlag & compressionMask {
	case compressionDefault, compressionZlib:
		return "zlib"
	case compressionLZ4:
		return "lz4"
	case compressionZstd:
		return "zstd"
	}
	return "unknown"
}

// maxPlainBody bounds what a small body may become.
const maxPlainBody = 8 * remoting.MaxFrameSize

// Body decompresses a body that a client has compressed. The result may share m's bytes. With a
// limit other than 0 it stops one byte behind it.
func Body(m *record.Message, limit int) ([]byte, error) {
	if m.SysFlag&record.SysFlagCompressed == 0 {
		return m.Body, nil
	}
	r, err := decompressor(m.SysFlag&compressionMask, bytes.NewReader(m.Body))
	if err != nil {
		return nil, err
	}
	defer r.Close()
	plain, err := io.ReadAll(io.LimitReader(r, int64(cmp.Or(limit, maxPlainBody))+1))
	if err == nil && len(plain) > maxPlainBody {
		err = fmt.Errorf("it is larger than %s", api.FormatBytes(maxPlainBody))
	}
	return plain, err
}

func decompressor(kind int32, body io.Reader) (io.ReadCloser, error) {
	switch kind {
	case compressionDefault, compressionZlib:
		return zlib.NewReader(body)
	case compressionLZ4:
		return io.NopCloser(lz4.NewReader(body)), nil
	case compressionZstd:
		z, err := zstd.NewReader(body, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxPlainBody))
		if err != nil {
			return nil, err
		}
		return z.IOReadCloser(), nil
	}
	return nil, fmt.Errorf("compression type %d is unknown", kind>>8)
}
