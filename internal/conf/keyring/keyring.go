// Package keyring handles the keys of a cluster and their file. It does not depend on gossip, so
// that programs that only generate a key remain small.
package keyring

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/drover-lb/drover/internal/host/atomicfile"
	"github.com/drover-lb/drover/internal/textfile"
)

const (
	// MaxKeys limits the ring. memberlist removes only the last key safely, because it modifies the list that
	// readers may be using. With two keys, the non-primary one is always the last.
	MaxKeys = 2

	maxFile = 4096 // bytes
)

// Generate returns a new key of 32 bytes, in base64.
func Generate() (string, error) {
	b := make([]byte, 32)
	if _, err := rand.Read(b); err != nil {
		return "", fmt.Errorf("failed to generate a key: %w", err)
	}
	return base64.StdEncoding.EncodeToString(b), nil
}

// Parse decodes a key in base64. Errors do not contain the input.
func Parse(s string) ([]byte, error) {
	b, err := base64.StdEncoding.Strict().DecodeString(strings.TrimSpace(s))
	if err != nil {
		return nil, errors.New("key is not base64")
	}
	return b, Check(b)
}

// Fingerprint identifies a key without revealing it: 16 hexadecimal digits.
func Fingerprint(key []byte) string {
	h := sha256.Sum256(append([]byte("drover cluster key\x00"), key...))
	return hex.EncodeToString(h[:8])
}

// Check returns an error unless the key has 16, 24 or 32 bytes (AES-128, -192 or -256).
func Check(key []byte) error {
	switch n := len(key); n {
	case 16, 24, 32:
		return nil
	default:
		return fmt.Errorf("key of %d bytes: must be 16, 24 or 32", n)
	}
}

// CheckAll returns an error if there are too many keys, or if one is invalid or a duplicate.
func CheckAll(keys [][]byte) error {
	if len(keys) > MaxKeys {
		return fmt.Errorf("%d keys: at most %d", len(keys), MaxKeys)
	}
	for i, k := range keys {
		if err := Check(k); err != nil {
			return fmt.Errorf("key %d: %w", i+1, err)
		}
		if slices.ContainsFunc(keys[:i], func(o []byte) bool { return bytes.Equal(o, k) }) {
			return fmt.Errorf("key %d: is a duplicate", i+1)
		}
	}
	return nil
}

// ReadFile reads a key file. It has one key per line, in base64, and the first is the primary; empty lines and
// those that start with # are ignored. A file that is readable by users other than its owner and group is
// rejected.
func ReadFile(path string) ([][]byte, error) {
	content, err := textfile.ReadSecret(path, maxFile)
	if err != nil {
		return nil, fmt.Errorf("failed to read the key file: %w", err)
	}
	keys, err := parseFile(content)
	if err != nil {
		return nil, fmt.Errorf("key file %s: %w", path, err)
	}
	return keys, nil
}

func parseFile(content []byte) (keys [][]byte, err error) {
	if len(content) > maxFile {
		return nil, fmt.Errorf("exceeds %d bytes", maxFile)
	}
	content, err = textfile.DecodeLenient(content)
	if err != nil {
		return nil, err
	}
	n := 0
	for line := range strings.Lines(string(content)) {
		n++
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		k, err := Parse(line)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", n, err)
		}
		keys = append(keys, k)
	}
	if len(keys) == 0 {
		return nil, errors.New("has no key")
	}
	return keys, CheckAll(keys)
}

// WriteFile replaces a key file atomically, with permissions for its owner only.
func WriteFile(path string, keys [][]byte) error {
	if err := CheckAll(keys); err != nil {
		return err
	}
	b := []byte("# Keys of the cluster. The first one encrypts. Keep this file secret.\n")
	for _, k := range keys {
		b = append(base64.StdEncoding.AppendEncode(b, k), '\n')
	}
	if err := atomicfile.Write(path, b); err != nil {
		return fmt.Errorf("failed to write the key file: %w", err)
	}
	return nil
}

// RemoveLeftovers removes the temporary files of processes that were killed while they wrote a key file.
func RemoveLeftovers(path string) { atomicfile.RemoveLeftovers(path) }
