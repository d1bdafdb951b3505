package server

import (
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/certtest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

func TestFileThatLacksItsCertificate(t *testing.T) {
	dir, at := t.TempDir(), nettest.Free(t)
	log := filepath.Join(dir, "access.log")
	const file = `{distributor: {threads: 1, socket: "", access_log: %s}, http: {listen: ""},
		listeners: [{address: 127.0.0.1, port: %d}, %s], routes: [{answer: {body: %s}}]}`
	serves := func(body string) bool {
		logged, _ := os.ReadFile(log)
		return ask("http://"+at.String()) == body && len(logged) > 0
	}
	rewrite := start(t, fmt.Sprintf(file, log, at.Port(), "", "old"))
	eventually(t, "it serves", func() bool { return serves("old") })
	if err := os.Remove(log); err != nil {
		t.Fatal(err)
	}
	const secure = "{address: 127.0.0.1, port: %d, protocol: https, certificates: [{cert: %s/cert, key: %[2]s/key}]}"
	rewrite(fmt.Sprintf(file, log, at.Port(), fmt.Sprintf(secure, nettest.Free(t).Port(), dir), "new"))
	eventually(t, "the log is reopened", func() bool { return serves("old") })
	certtest.Write(t, new(certtest.New(t, &x509.Certificate{DNSNames: []string{"a.test"}}, nil)), dir+"/cert", dir+"/key")
	eventually(t, "the file is in effect", func() bool { return serves("new") })
}
