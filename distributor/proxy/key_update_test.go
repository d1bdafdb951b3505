package proxy

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// keyUpdater builds the records of a TLS 1.3 client (RFC 8446, sections 5.2 and 7), because crypto/tls cannot start a key update.
type keyUpdater struct {
	secret, out []byte
	sequence    byte
}

func (k *keyUpdater) derive(label string, size byte) []byte {
	b, _ := hkdf.Expand(sha256.New, k.secret, string([]byte{0, size, byte(6 + len(label))})+"tls13 "+label+"\x00", int(size))
	return b
}

// record appends a record. The last byte of content is its type.
func (k *keyUpdater) record(content string) {
	block, _ := aes.NewCipher(k.derive("key", 16))
	aead, _ := cipher.NewGCM(block)
	nonce, header := k.derive("iv", 12), []byte{23, 3, 3, 0, byte(len(content) + aead.Overhead())}
	nonce[11] ^= k.sequence
	k.sequence++
	k.out = aead.Seal(append(k.out, header...), nonce, []byte(content), header)
}

func (k *keyUpdater) update() {
	k.record("\x18\x00\x00\x01\x00\x16")
	k.secret, k.sequence = k.derive("traffic upd", 32), 0
}

// Key updates take much more time than data. crypto/tls only limits consecutive ones.
func TestKeyUpdatesAreLimited(t *testing.T) {
	t.Parallel()
	cert, key := certificateFiles(t)
	port := backend(t, func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) })
	listener := fmt.Sprintf(", protocol: https, certificates: [{cert: %s, key: %s}]", cert, key)
	_, at := oneLoop(t, listener, localPool("a", port, ""), "{pool: a}")
	for updates, served := range map[int]bool{10: true, 1000: false} {
		var log bytes.Buffer
		raw := nettest.Dial(t, at)
		c := tls.Client(raw, &tls.Config{InsecureSkipVerify: true, KeyLogWriter: &log})
		if err := c.Handshake(); err != nil {
			t.Fatal(err)
		}
		if c.ConnectionState().CipherSuite != tls.TLS_AES_128_GCM_SHA256 {
			t.Skip("this CPU has no AES instructions")
		}
		var k keyUpdater
		k.secret, _ = hex.DecodeString(regexp.MustCompile(`CLIENT_TRAFFIC_SECRET_0 \w+ (\w+)`).FindStringSubmatch(log.String())[1])
		k.record(fmt.Sprintf("POST / HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: %d\r\n\r\n\x17", updates))
		for range updates {
			k.update()
			k.record("x\x17")
		}
		_, _ = raw.Write(k.out)
		if got, _ := io.ReadAll(c); strings.HasPrefix(string(got), "HTTP/1.1 200") != served {
			t.Errorf("%d updates: got %.20q", updates, got)
		}
	}
}
