package proxy

import (
	"math/rand/v2"
	"time"

	"github.com/drover-lb/drover/distributor/loop"
	"github.com/drover-lb/drover/distributor/stats"
	"github.com/drover-lb/drover/internal/directreturn"
)

// answerTimeout is how long a ClientHello is held back for the agents. The loop may round it up to its tick.
const answerTimeout = 20 * time.Millisecond

// directFlow is a connection of a pool with return: direct, from the choice of its server until it ends or is relayed after all. It is the
// handler of the upstream connection. See package directreturn.
//
// A spliced flow keeps both sockets, although they see no more packets. The upstream one keeps its port in use while the agent restarts.
type directFlow struct {
	*tcpDownstream
	server    *loop.Conn // nil if the flow was adopted, and has no sockets
	id        uint64     // 0 before the offer
	offered   time.Duration
	header    []byte // of the PROXY protocol
	preceding int64  // its length
	spliced   bool
	counts    *directCounts

	unassigned *directNote // of an adopted flow, until a site has its server
}

// directObstacle returns why the connection must be relayed, as far as this process knows.
func (d *tcpDownstream) directObstacle() directreturn.Reason {
	to := d.attempt.server.address
	switch {
	case !d.passthrough:
		return directreturn.NotTLS
	case d.relay != nil:
		return directreturn.ProxyProtocol
	case to.Socket != "":
		return directreturn.NotAdjacent
	case to.Address.Addr().Is4() != d.from.Addr().Is4():
		return directreturn.AddressFamily
	case d.ended:
		return directreturn.EarlyData
	case d.w.draining:
		return directreturn.Stopping
	case !d.w.agent.responds():
		return directreturn.NoAgent
	}
	return directreturn.None
}

// dialDirect connects to the chosen server, and sends nothing.
func (d *tcpDownstream) dialDirect() error {
	a := &d.attempt
	f := &directFlow{tcpDownstream: d, server: new(loop.Conn), header: a.proxyHeader(), counts: d.w.agent.countsOf(a.config().Name)}
	f.preceding = int64(len(f.header))
	if err := d.w.DialLike(f.server, &d.Conn, a.server.address.Address, directreturn.RelayTTL, (*directUpstream)(f)); err != nil {
		return err
	}
	f.server.Pause()
	d.direct = f
	a.startTimer(a.config().ConnectTimeout)
	return nil
}

// offer passes the sockets to the agent.
func (f *directFlow) offer() {
	f.id, f.offered = rand.Uint64()|1, clock()
	m := directreturn.Message{Kind: directreturn.Offer, ID: f.id, Received: uint64(len(f.early)), Sent: uint64(f.preceding),
		Timeout: f.attempt.tunnelTimeout(), Data: f.note().encode()}
	if why := f.w.agent.offer(f, m, f.Export(), f.server.Export()); why != directreturn.None {
		f.id = 0
		f.decline(why)
		return
	}
	f.w.directFlows[f.id] = f
	f.attempt.startTimer(answerTimeout)
}

// receive handles a message of the agent.
func (f *directFlow) receive(m *directreturn.Message) {
	switch {
	case !f.spliced && m.Kind == directreturn.Answer && m.Reason != directreturn.None:
		f.forget(false)
		f.decline(m.Reason)
	case !f.spliced && m.Kind == directreturn.Answer:
		f.commit()
	case !f.spliced:
		f.decline(directreturn.NoAgent)
	case m.Kind.IsReport():
		a := &f.attempt
		a.sent, a.received = max(a.sent, int64(m.Received)-f.preceding), max(a.received, int64(m.Sent))
		if m.Kind != directreturn.Progress && m.Reason == directreturn.RepliesLost {
			f.record.received = a.sent
			f.w.refused(&f.record, stats.RepliesLost)
		}
		if m.Kind == directreturn.Closed {
			a.sent = max(int64(m.Received)-f.preceding, 0) // earlier reports may have counted a FIN
			a.received = int64(m.Sent)
		}
		if m.Kind == directreturn.Closed || m.Kind == directreturn.Broken {
			f.end(false)
		}
	}
}

// commit sends the ClientHello with the mark that activates the entries.
func (f *directFlow) commit() {
	switch {
	case f.w.draining:
		f.decline(directreturn.Stopping)
		return
	case clock()-f.offered > directreturn.CommitLimit:
		f.decline(directreturn.Timeout)
		return
	case f.server.SetTTL(f.from.Addr(), directreturn.CommitTTL) != nil:
		f.decline(directreturn.HostUnfit)
		return
	}
	f.spliced = true
	f.counts.spliced.Add(1)
	f.counts.open.Add(1)
	f.w.StopTimer(&f.attempt.timer)
	f.countTunnel()
	f.SetKeepAlive(false) // the socket would get no replies; the probes of the server reach the client
	f.ResetOnClose()
	f.server.ResetOnClose()
	f.server.Write(f.header)
	f.server.Write(f.early)
	f.forgetEarly()
	f.header = nil
	f.server.Resume()
	// The client will not repeat what this socket has acknowledged until the entries are active. It belongs after the ClientHello.
	f.Handle((*directDownstream)(f))
	f.Pass(f.server, loop.Endless)
	if f.ended {
		f.server.CloseWrite()
	}
}

// decline relays the connection over the same sockets.
func (f *directFlow) decline(why directreturn.Reason) {
	f.forget(true)
	f.counts.relayed[why].Add(1)
	if why == directreturn.RepliesLost {
		f.counts.losingUntil.Store(int64(clock() + time.Minute))
	}
	f.direct = nil
	f.server.Write(f.header)
	f.relayTo(&tunnel{attempt: &f.attempt, owner: f.tcpDownstream}, f.server)
}

// forget stops listening for the agent's messages, and asks it to release the flow if release is true.
func (f *directFlow) forget(release bool) {
	if f.id != 0 {
		delete(f.w.directFlows, f.id)
		f.w.agent.forget(f.id, release)
		f.id = 0
	}
}

// expired handles the timer of the attempt.
func (f *directFlow) expired() {
	switch {
	case f.spliced:
		f.end(true)
	case f.server.Connected():
		f.decline(directreturn.Timeout)
	default:
		f.retry(errUnreachable)
	}
}

// cancel closes the upstream connection of a flow that has not been spliced.
func (f *directFlow) cancel() {
	f.forget(true)
	f.server.Abort()
	f.direct = nil
}

// retry gives up on a server that has received nothing.
func (f *directFlow) retry(err error) {
	f.cancel()
	f.attempt.fail(failure{cause: causeUnreachable, err: err}, true)
}

// end logs and counts a spliced connection. With reset, the agents reset it.
func (f *directFlow) end(reset bool) {
	if f.id == 0 {
		return
	}
	if f.server != nil {
		f.Abort()
		f.server.Abort()
	}
	f.uncount()
	f.forget(reset)
	f.counts.open.Add(-1)
	f.finish()
	f.attempt.stop()
}

// leave leaves a spliced connection to the agents. The next process adopts and logs it.
func (f *directFlow) leave() {
	if f.server != nil {
		f.server.Abandon() // first: its ClientHello activates the entry that drops the reset of the other socket
		f.Abandon()
	}
	f.uncount()
	f.forget(false)
	f.counts.open.Add(-1)
	f.w.Free(f.record.line)
	f.attempt.stop()
}

// eachSpliced calls do for the spliced connections of the worker.
func (w *worker) eachSpliced(do func(*directFlow)) {
	for _, f := range w.directFlows {
		if f.spliced {
			do(f)
		}
	}
}

func (f *directFlow) closeIfDown() {
	if f.attempt.mustClose() {
		f.end(true)
	}
}

// directUpstream is the handler of the connection to the server.
type directUpstream directFlow

// Drained implements [loop.Handler]. The first call reports that the connection is established.
func (u *directUpstream) Drained() {
	if u.offered == 0 {
		u.attempt.accepted()
		u.attempt.succeeded(false)
		(*directFlow)(u).offer()
	}
}

// Data implements [loop.Handler]. It is only called after the splice, if the server's host does not translate: the client lacks this data.
func (u *directUpstream) Data([]byte) { (*directFlow)(u).end(true) }

// End implements [loop.Handler], like Data.
func (u *directUpstream) End() { (*directFlow)(u).end(true) }

// Lost implements [loop.Handler]. After the splice, the agents decide: a firewall may have kept acknowledgements from this socket.
func (u *directUpstream) Lost(err error) {
	if !u.spliced {
		(*directFlow)(u).retry(err)
	}
}

// Passed implements [loop.Handler].
func (u *directUpstream) Passed() {}

// Expired implements [loop.Handler].
func (u *directUpstream) Expired() {}

// directDownstream is the handler of the client's connection after the splice.
type directDownstream directFlow

// End implements [loop.Handler].
func (c *directDownstream) End() { c.server.CloseWrite() }

// Lost implements [loop.Handler]: the client has sent a reset just before the splice, or uses its port again. In that
// case, the last report is about to arrive.
func (c *directDownstream) Lost(error) { c.attempt.startTimer(time.Second) }

// Data implements [loop.Handler].
func (c *directDownstream) Data([]byte) {}

// Expired implements [loop.Handler].
func (c *directDownstream) Expired() {}
