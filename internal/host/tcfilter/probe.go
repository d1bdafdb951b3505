package tcfilter

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

const (
	// probeType is the EtherType of probes: local experimental, in IEEE 802. As they are not IP, they add no cost to ordinary packets.
	probeType = 0x88b5

	probeAttempts = 3 // a full receive queue drops probes
	probePolls    = 20
	probePause    = 2 * time.Millisecond
)

// ErrNoTestPacket is wrapped by the error for a filter that is attached in its place, but has not received its probe.
var ErrNoTestPacket = errors.New("a test packet does not reach it")

// probe has what a program needs to recognise its probes.
type probe struct {
	token   int32
	reached int // file descriptor of the map
}

// consumeProbe records and drops a probe for this program, so that it reaches neither the host nor the network. Register 1 is
// the EtherType.
func (w *Writer) consumeProbe() {
	w.Add(asm.JNE.Imm(asm.R1, Native16(probeType), Miss))
	w.Read(StackTransport, 4)
	w.Add(
		asm.LoadMem(asm.R1, asm.RFP, StackTransport, asm.Word),
		asm.JNE.Imm(asm.R1, w.probe.token, Miss),
		asm.StoreImm(asm.RFP, StackTransport, 0, asm.Word),
	)
	w.Lookup(w.probe.reached, StackTransport, Miss)
	w.Add(asm.StoreImm(asm.R0, 0, 1, asm.Word))
	w.Return(Drop)
}

// verify passes a frame through a hook of an interface, and returns an error unless the instance receives it. No socket can make an
// interface receive a frame, so a test run of a program redirects it there.
func (in *Instance) verify(h *Host, l netlink.Link, egress bool) error {
	flags := int32(unix.BPF_F_INGRESS)
	if egress {
		flags = 0
	}
	sender, err := newProgram("drover_probe", asm.Instructions{
		asm.Mov.Imm(asm.R2, int32(l.Attrs().Index)),
		asm.Mov.Imm(asm.R3, flags),
		asm.FnCloneRedirect.Call(),
		asm.Return(),
	})
	if err != nil {
		return fmt.Errorf("failed to load the sender of test packets: %w", err)
	}
	defer func() { _ = sender.Close() }()
	frame := make([]byte, 60)
	copy(frame[:6], l.Attrs().HardwareAddr)
	copy(frame[6:12], l.Attrs().HardwareAddr)
	binary.BigEndian.PutUint16(frame[12:], probeType)
	binary.NativeEndian.PutUint32(frame[EthernetHeader:], uint32(in.token))
	if err := in.reached.Put(uint32(0), uint32(0)); err != nil {
		return err
	}
	for range probeAttempts {
		if err := h.enter(func() error { _, err := sender.Run(&ebpf.RunOptions{Data: frame}); return err }); err != nil {
			return fmt.Errorf("failed to send a test packet: %w", err)
		}
		for range probePolls {
			var reached uint32
			if err := in.reached.Lookup(uint32(0), &reached); err != nil || reached != 0 {
				return err
			}
			time.Sleep(probePause)
		}
	}
	return ErrNoTestPacket
}
