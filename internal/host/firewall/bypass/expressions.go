package bypass

import (
	"bytes"
	"encoding/binary"
	"slices"

	"golang.org/x/sys/unix"
)

// This file decodes the expressions of nftables, as include/uapi/linux/netfilter/nf_tables.h defines them.

// Constants that package unix lacks.
const (
	bitwiseOperation, bitwiseSecondSource = 6, 8 // NFTA_BITWISE_OP, NFTA_BITWISE_SREG2
	dynsetExpressions                     = 10   // NFTA_DYNSET_EXPRESSIONS
	counterObject                         = 1    // NFT_OBJECT_COUNTER
	metaInputKind, metaOutputKind         = 26, 27
	tcpOptionMSS                          = 2
)

// decoder has the state of a rule after some of its expressions.
type decoder struct {
	steps   []step
	words   [20]register // of four bytes each; the first four contain the verdict
	updated []setUpdate
}

// register is the content of a word of the registers.
type register struct {
	field field // nil if the rule has not loaded it
	size  int   // of the field in bytes; 0 in all words except its first
}

// setUpdate describes a statement that adds packets to a set.
type setUpdate struct {
	name  string
	state string // see [set]
}

// decodeRule decodes a message about a rule.
func decodeRule(message attributes) (rule, []setUpdate) {
	var d decoder
	for e := range message.get(unix.NFTA_RULE_EXPRESSIONS).items() {
		name, a := e.text(unix.NFTA_EXPR_NAME), e.get(unix.NFTA_EXPR_DATA)
		if !d.decodeValue(name, a) && !d.decodeStatement(name, a) {
			d.add(keepsState("the expression " + name))
		}
	}
	return rule{handle: message.handle(), steps: d.steps}, d.updated
}

func (d *decoder) add(steps ...step) { d.steps = append(d.steps, steps...) }

// wordsOf returns the words that have a number of bytes from a register on.
func (d *decoder) wordsOf(number uint32, size int) []register {
	first := int(number) * 4
	if number >= unix.NFT_REG32_00 {
		first = int(number) - unix.NFT_REG32_00 + 4
	}
	return d.words[min(first, len(d.words)):min(first+(size+3)/4, len(d.words))]
}

func (d *decoder) store(number uint32, size int, f field) {
	words := d.wordsOf(number, size)
	for i := range words {
		words[i] = register{field: f}
	}
	if len(words) > 0 {
		words[0].size = size
	}
}

// load returns the content of a register. The result is unknown if that spans several fields, as a concatenation does.
func (d *decoder) load(number uint32, size int) field { return join(d.wordsOf(number, size), size) }

func join(words []register, size int) field {
	if len(words) == 0 || slices.ContainsFunc(words, func(r register) bool { return r.field == nil }) {
		return ofPacket
	}
	if words[0].size >= size && !slices.ContainsFunc(words[1:], func(r register) bool { return r.size != 0 }) {
		return words[0].field
	}
	fields := make([]field, len(words))
	for i := range words {
		fields[i] = words[i].field
	}
	return derived(fields...)
}

// decodeValue decodes the expressions that load, transform and compare values.
func (d *decoder) decodeValue(name string, a attributes) (known bool) {
	switch name {
	case "payload":
		size := int(a.number(unix.NFTA_PAYLOAD_LEN))
		if !a.has(unix.NFTA_PAYLOAD_DREG) {
			d.add(keepsState("a change of the packet"))
			break
		}
		d.store(a.number(unix.NFTA_PAYLOAD_DREG), size, header(a.number(unix.NFTA_PAYLOAD_BASE), int(a.number(unix.NFTA_PAYLOAD_OFFSET)), size))
	case "meta":
		d.decodeMeta(a)
	case "ct":
		d.decodeTracking(a)
	case "exthdr":
		d.decodeOption(a)
	case "fib":
		d.store(a.number(unix.NFTA_FIB_DREG), 4, ofFlow)
		if a.number(unix.NFTA_FIB_RESULT) == unix.NFT_FIB_RESULT_OIFNAME {
			d.store(a.number(unix.NFTA_FIB_DREG), unix.IFNAMSIZ, ofFlow)
		}
	case "rt":
		d.store(a.number(unix.NFTA_RT_DREG), 4, ofFlow)
	case "bitwise":
		d.decodeBitwise(a)
	case "byteorder":
		size := int(a.number(unix.NFTA_BYTEORDER_LEN))
		d.store(a.number(unix.NFTA_BYTEORDER_DREG), size, derived(d.load(a.number(unix.NFTA_BYTEORDER_SREG), size)))
	case "cmp":
		return d.decodeComparison(a)
	case "range":
		first, last := a.get(unix.NFTA_RANGE_FROM_DATA, unix.NFTA_DATA_VALUE), a.get(unix.NFTA_RANGE_TO_DATA, unix.NFTA_DATA_VALUE)
		negate := a.number(unix.NFTA_RANGE_OP) == unix.NFT_RANGE_NEQ
		d.add(compare(d.load(a.number(unix.NFTA_RANGE_SREG), len(first)), negate, span{string(first), string(last)}))
	case "lookup":
		d.decodeLookup(a)
	default:
		return false
	}
	return true
}

func (d *decoder) decodeStatement(name string, a attributes) (known bool) {
	switch name {
	case "immediate":
		if v, ok := a.verdict(unix.NFTA_IMMEDIATE_DATA); ok {
			d.add(decides(v))
			break
		}
		d.store(a.number(unix.NFTA_IMMEDIATE_DREG), len(a.get(unix.NFTA_IMMEDIATE_DATA, unix.NFTA_DATA_VALUE)), ofFlow)
	case "reject":
		d.add(decides(verdict{code: nfDrop}))
	case "counter":
		d.add(counts)
	case "objref":
		d.decodeReference(a)
	case "log":
		d.add(logs)
	case "limit":
		d.add(limits)
	case "quota":
		d.add(keepsState("a quota"))
	case "notrack":
		d.add(acts())
	case "nat", "masq", "redir":
		d.add(translates)
	case "dynset":
		state, _ := elementState(a.get(unix.NFTA_DYNSET_EXPR), a.get(dynsetExpressions))
		d.updated = append(d.updated, setUpdate{a.text(unix.NFTA_DYNSET_SET_NAME), state})
		d.add(keepsState("a meter or an update of a set"))
	case "match":
		d.add(decodeMatch(a.text(unix.NFTA_MATCH_NAME), a.number(unix.NFTA_MATCH_REV), a.get(unix.NFTA_MATCH_INFO))...)
	case "target":
		d.add(decodeTarget(a.text(unix.NFTA_TARGET_NAME)))
	default:
		return false
	}
	return true
}

func (d *decoder) decodeReference(a attributes) {
	if a.number(unix.NFTA_OBJREF_IMM_TYPE) == counterObject {
		d.add(counts)
	} else {
		d.add(keepsState("a named limit, quota or other object"))
	}
}

var (
	interfaceName  = constant(value{notLoopback: "lo\x00"})
	interfaceIndex = constant(value{notLoopback: string(binary.NativeEndian.AppendUint32(nil, 1))})
)

// metaFields has the metadata that is the same for all packets of a flow. A slot of the shortcut belongs to one interface.
var metaFields = map[uint32]register{
	unix.NFT_META_PROTOCOL: {etherTypeOf, 2},
	unix.NFT_META_NFPROTO:  {familyOf, 1},
	unix.NFT_META_L4PROTO:  {protocolOf, 1},
	unix.NFT_META_IIF:      {interfaceIndex, 4},
	unix.NFT_META_OIF:      {interfaceIndex, 4},
	unix.NFT_META_IIFNAME:  {interfaceName, unix.IFNAMSIZ},
	unix.NFT_META_OIFNAME:  {interfaceName, unix.IFNAMSIZ},
	unix.NFT_META_IIFTYPE:  {ofFlow, 2},
	unix.NFT_META_OIFTYPE:  {ofFlow, 2},
	unix.NFT_META_IIFGROUP: {ofFlow, 4},
	unix.NFT_META_OIFGROUP: {ofFlow, 4},
	metaInputKind:          {ofFlow, unix.IFNAMSIZ},
	metaOutputKind:         {ofFlow, unix.IFNAMSIZ},
	unix.NFT_META_MARK:     {ofFlow, 4},
	unix.NFT_META_PKTTYPE:  {ofFlow, 1},
	unix.NFT_META_SKUID:    {ofFlow, 4},
	unix.NFT_META_SKGID:    {ofFlow, 4},
	unix.NFT_META_CGROUP:   {ofFlow, 4},
}

func (d *decoder) decodeMeta(a attributes) {
	key := a.number(unix.NFTA_META_KEY)
	switch r, known := metaFields[key]; {
	case a.has(unix.NFTA_META_DREG) && known:
		d.store(a.number(unix.NFTA_META_DREG), r.size, r.field)
	case a.has(unix.NFTA_META_DREG):
		d.store(a.number(unix.NFTA_META_DREG), 4, ofPacket)
	case key == unix.NFT_META_MARK: // packets with a mark of the firewall never take the shortcut
		d.add(acts(d.load(a.number(unix.NFTA_META_SREG), 4)))
	case key == unix.NFT_META_NFTRACE:
		d.add(logs)
	default:
		d.add(keepsState("a change of the packet"))
	}
}

// trackedSizes has the sizes of the keys of connection tracking that are the same for all packets of a flow. IPVS leaves no tracked
// connection, so no packet changes the state for the next.
var trackedSizes = map[uint32]int{
	unix.NFT_CT_STATE: 4, unix.NFT_CT_DIRECTION: 1, unix.NFT_CT_STATUS: 4, unix.NFT_CT_MARK: 4, unix.NFT_CT_HELPER: 16, unix.NFT_CT_ZONE: 2,
	unix.NFT_CT_L3PROTOCOL: 1, unix.NFT_CT_PROTOCOL: 1, unix.NFT_CT_PROTO_SRC: 2, unix.NFT_CT_PROTO_DST: 2, unix.NFT_CT_LABELS: 16,
	unix.NFT_CT_SRC: 16, unix.NFT_CT_DST: 16, unix.NFT_CT_SRC_IP: 4, unix.NFT_CT_DST_IP: 4, unix.NFT_CT_SRC_IP6: 16, unix.NFT_CT_DST_IP6: 16,
}

func (d *decoder) decodeTracking(a attributes) {
	switch size, known := trackedSizes[a.number(unix.NFTA_CT_KEY)]; {
	case !a.has(unix.NFTA_CT_DREG):
		d.add(acts(d.load(a.number(unix.NFTA_CT_SREG), size)))
	case known:
		d.store(a.number(unix.NFTA_CT_DREG), size, ofFlow)
	default:
		d.store(a.number(unix.NFTA_CT_DREG), 4, ofPacket)
	}
}

// decodeOption decodes an expression for an extension header of IPv6, or an option of IP or TCP.
func (d *decoder) decodeOption(a attributes) {
	operation, size := a.number(unix.NFTA_EXTHDR_OP), int(a.number(unix.NFTA_EXTHDR_LEN))
	isMSS := operation == unix.NFT_EXTHDR_OP_TCPOPT && bytes.Equal(a.get(unix.NFTA_EXTHDR_TYPE), []byte{tcpOptionMSS})
	switch reads := a.has(unix.NFTA_EXTHDR_DREG); {
	case reads && (isMSS || operation == unix.NFT_EXTHDR_OP_IPV6): // an MSS only has an effect in a SYN
		d.store(a.number(unix.NFTA_EXTHDR_DREG), size, ofFlow)
	case reads:
		d.store(a.number(unix.NFTA_EXTHDR_DREG), size, ofPacket)
	case isMSS:
		d.add(acts())
	default:
		d.add(keepsState("a change of the packet"))
	}
}

func (d *decoder) decodeBitwise(a attributes) {
	size := int(a.number(unix.NFTA_BITWISE_LEN))
	in := d.load(a.number(unix.NFTA_BITWISE_SREG), size)
	mask, flip := a.get(unix.NFTA_BITWISE_MASK, unix.NFTA_DATA_VALUE), a.get(unix.NFTA_BITWISE_XOR, unix.NFTA_DATA_VALUE)
	out := derived(in)
	switch {
	case a.has(bitwiseSecondSource):
		out = derived(in, d.load(a.number(bitwiseSecondSource), size))
	case a.number(bitwiseOperation) == 0 && len(mask) == size && len(flip) == size:
		out = in.masked(bytes.Clone(mask), bytes.Clone(flip))
	}
	d.store(a.number(unix.NFTA_BITWISE_DREG), size, out)
}

func (d *decoder) decodeComparison(a attributes) (known bool) {
	data := string(a.get(unix.NFTA_CMP_DATA, unix.NFTA_DATA_VALUE))
	of, all := d.load(a.number(unix.NFTA_CMP_SREG), len(data)), anyBytes(len(data))
	switch operation := a.number(unix.NFTA_CMP_OP); operation {
	case unix.NFT_CMP_EQ, unix.NFT_CMP_NEQ:
		d.add(compare(of, operation == unix.NFT_CMP_NEQ, span{data, data}))
	case unix.NFT_CMP_GTE, unix.NFT_CMP_LT:
		d.add(compare(of, operation == unix.NFT_CMP_LT, span{data, all.last}))
	case unix.NFT_CMP_LTE, unix.NFT_CMP_GT:
		d.add(compare(of, operation == unix.NFT_CMP_GT, span{all.first, data}))
	default:
		return false
	}
	return true
}

// decodeLookup decodes a lookup in a set or map. Only the set has the sizes of its key and its data.
func (d *decoder) decodeLookup(a attributes) {
	const maxKey, maxData = 64, 16
	name, words := a.text(unix.NFTA_LOOKUP_SET), slices.Clone(d.wordsOf(a.number(unix.NFTA_LOOKUP_SREG), maxKey))
	negate := a.number(unix.NFTA_LOOKUP_FLAGS)&unix.NFT_LOOKUP_F_INV != 0
	d.add(func(e *evaluation) {
		s := e.sets[name]
		if s == nil {
			keepsState("the unknown set " + name)(e)
			return
		}
		s.lookUp(e, join(words[:min((s.keySize+3)/4, len(words))], s.keySize)(e.flow), negate)
	})
	if to := a.number(unix.NFTA_LOOKUP_DREG); to != unix.NFT_REG_VERDICT { // the step above has recorded whether its key varies
		data := d.wordsOf(to, maxData)
		for i := range data {
			if i == 0 || data[i].field == nil {
				data[i] = register{ofFlow, 4}
			} else { // shorter data leaves it as it is
				data[i] = register{field: derived(data[i].field)}
			}
		}
	}
}
