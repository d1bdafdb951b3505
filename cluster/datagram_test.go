package cluster

import (
	"bytes"
	"io"
	"net"
	"net/netip"
	"testing"

	"github.com/hashicorp/memberlist"
)

// receiver is a delegate of memberlist that only receives messages.
type receiver chan []byte

func (r receiver) NotifyMsg(b []byte)            { r <- bytes.Clone(b) }
func (receiver) NodeMeta(int) []byte             { return nil }
func (receiver) GetBroadcasts(int, int) [][]byte { return nil }
func (receiver) LocalState(bool) []byte          { return nil }
func (receiver) MergeRemoteState([]byte, bool)   {}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func formatOf(label string, keys ...[]byte) *packetFormat {
	header := must(memberlist.AddLabelHeaderToPacket(nil, label))
	return &packetFormat{label: []byte(label), header: header, keys: must(newKeyring(keys, ""))}
}

// Earlier releases send and receive datagrams with memberlist.
func TestDatagramsHaveTheFormatOfMemberlist(t *testing.T) {
	first, second := bytes.Repeat([]byte{1}, 32), bytes.Repeat([]byte{2}, 16)
	for name, c := range map[string]struct {
		own, library *packetFormat
		host         string
	}{
		"insecure":         {formatOf(""), formatOf(""), "127.0.0.1"},
		"label":            {formatOf("site"), formatOf("site"), "127.0.0.1"},
		"key":              {formatOf("", first), formatOf("", first), "127.0.0.1"},
		"rotation of keys": {formatOf("site", first, second), formatOf("site", second, first), "127.0.0.1"},
		"IPv6":             {formatOf("site", first), formatOf("site", first), "::1"},
	} {
		t.Run(name, func(t *testing.T) {
			at := netip.AddrPortFrom(netip.MustParseAddr(c.host), 0)
			socket, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(at))
			if err != nil {
				t.Skip(err)
			}
			defer socket.Close()
			transport, got := must(listen(at, netip.AddrPort{})), make(receiver, 1)
			transport.start(func([]byte) bool { return false })
			cfg := memberlist.DefaultLANConfig()
			cfg.Name, cfg.Transport, cfg.Delegate, cfg.LogOutput, cfg.EnableCompression = "b", transport, got, io.Discard, false
			cfg.Label, cfg.Keyring = string(c.library.label), c.library.keys.ring
			library := must(memberlist.Create(cfg))
			defer func() { _ = library.Shutdown() }()

			e := &envelope{typ: msgDatagram, epoch: 1, count: 2, kind: 3, from: "a", to: "b", payload: []byte("heartbeat")}
			must(socket.WriteToUDPAddrPort(c.own.seal(e), transport.advertise))
			if b := <-got; !bytes.Equal(b, e.encode()) {
				t.Errorf("memberlist received %q", b)
			}
			reader, to := must(newUDPReader(socket)), socket.LocalAddr().(*net.UDPAddr)
			for _, version := range []uint8{4, 5} { // the later one adds a checksum
				must(0, library.SendBestEffort(&memberlist.Node{Addr: to.IP, Port: uint16(to.Port), PMax: version}, e.encode()))
				if b := c.own.open(must(reader.read()), nil); !bytes.Equal(b, e.encode()) {
					t.Errorf("received %q from memberlist for protocol version %d", b, version)
				}
				if from := reader.sender().String(); from != transport.advertise.String() {
					t.Errorf("the sender is %s, want %s", from, transport.advertise)
				}
			}
		})
	}
}

func TestOnlyAuthenticDatagramsAreOpened(t *testing.T) {
	key, e := bytes.Repeat([]byte{1}, 32), &envelope{typ: msgDatagram, from: "a", to: "b"}
	f := formatOf("site", key)
	packet := f.seal(e)
	rejected := map[string][]byte{
		"another key":     formatOf("site", make([]byte, 32)).seal(e),
		"another label":   formatOf("else", key).seal(e),
		"a forged label":  append(bytes.Clone(f.header), formatOf("", key).seal(e)...),
		"no encryption":   formatOf("site").seal(e),
		"another message": f.seal(&envelope{typ: msgRecords}),
	}
	for name, b := range rejected {
		if f.open(b, nil) != nil {
			t.Errorf("a packet with %s was opened", name)
		}
	}
	for i := range packet {
		changed := bytes.Clone(packet)
		changed[i] ^= 1
		if f.open(changed, nil) != nil || f.open(packet[:i], nil) != nil {
			t.Errorf("a packet that is changed or truncated at byte %d was opened", i)
		}
	}
	if bytes.Equal(packet, f.seal(e)) {
		t.Error("a nonce was used twice")
	}
}
