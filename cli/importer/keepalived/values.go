package keepalived

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// validator checks the arguments of a directive as keepalived does. If keepalived ignores the line, accepted is false. If it misreads a
// value, the validator replaces that in the node. why explains either.
type validator func(n *Node) (why string, accepted bool)

const missingValue = "its value is missing, so keepalived ignores the line or does not start"

// required accepts any value.
func required(n *Node) (string, bool) {
	if len(n.Words) < 2 {
		return missingValue, false
	}
	return "", true
}

// optional also accepts a line without a value.
func optional(v validator) validator {
	return func(n *Node) (string, bool) {
		if len(n.Words) < 2 {
			return "", true
		}
		return v(n)
	}
}

// oneName accepts exactly one argument.
func oneName(n *Node) (string, bool) {
	if len(n.Words) != 2 {
		return "expected one name, so keepalived ignores it", false
	}
	return "", true
}

// oneOf accepts the listed values.
func oneOf(values ...string) validator {
	return func(n *Node) (string, bool) {
		if len(n.Words) < 2 {
			return missingValue, false
		}
		if !slices.Contains(values, n.arg(0)) {
			return fmt.Sprintf("%q is not one of %s, so keepalived ignores the line", n.arg(0), strings.Join(values, ", ")), false
		}
		return "", true
	}
}

var boolean = optional(oneOf("on", "off", "true", "false", "yes", "no"))

func protocolName(n *Node) (string, bool) {
	if len(n.Words) > 1 {
		n.Words[1] = strings.ToUpper(n.Words[1])
	}
	return oneOf("TCP", "UDP", "SCTP")(n)
}

// leadingNumber returns the number with which a word begins, or 0, like strtol(3). whole reports whether nothing else follows.
func leadingNumber(word string) (v int64, whole bool) {
	digits := strings.TrimLeft(word, "+-")
	rest := strings.TrimLeft(digits, "0123456789")
	v, _ = strconv.ParseInt(word[:len(word)-len(rest)], 10, 64) // 0 without digits, and the limit on overflow
	return v, rest == "" && digits != ""
}

const maxUnsigned = math.MaxUint32

// integer accepts a whole number in a range.
func integer(lo, hi int64) validator {
	return func(n *Node) (string, bool) {
		if len(n.Words) < 2 {
			return missingValue, false
		}
		if v, whole := leadingNumber(n.arg(0)); !whole || v < lo || v > hi {
			return fmt.Sprintf("%q is not a number between %d and %d, so keepalived ignores the line", n.arg(0), lo, hi), false
		}
		return "", true
	}
}

// lenient is like integer, but ignores what follows the digits. A word without digits is 0.
func lenient(lo, hi int64) validator {
	strict := integer(lo, hi)
	return func(n *Node) (string, bool) {
		v, whole := leadingNumber(n.arg(0))
		inRange := lo <= v && v <= hi
		if whole || !inRange || len(n.Words) < 2 {
			return strict(n)
		}
		why := fmt.Sprintf("keepalived reads %q as %d", n.arg(0), v)
		n.Words = slices.Replace(slices.Clone(n.Words), 1, 2, strconv.FormatInt(v, 10))
		return why, true
	}
}

// orDefault replaces a value that v rejects, instead of ignoring the line.
func orDefault(v validator, value string) validator {
	return func(n *Node) (string, bool) {
		why, accepted := v(n)
		if accepted || why == missingValue {
			return why, accepted
		}
		why = fmt.Sprintf("%q is not valid, so keepalived takes %s", n.arg(0), value)
		n.Words = []string{n.Words[0], value}
		return why, true
	}
}

var decimal = regexp.MustCompile(`^\+?(\d+\.?\d*|\.\d+)$`)

// timer accepts seconds with a fraction, and zero only on request.
func timer(zero bool) validator {
	return func(n *Node) (string, bool) {
		switch {
		case len(n.Words) < 2:
			return missingValue, false
		case !decimal.MatchString(n.arg(0)):
			return fmt.Sprintf("%q is not a number of seconds: keepalived ignores or misreads it, and the import ignores it", n.arg(0)),
				false
		case !zero && strings.Trim(n.arg(0), "+0.") == "":
			return "it must be above 0, so keepalived ignores the line", false
		}
		return "", true
	}
}

// endpoint accepts "ADDRESS [PORT]".
func endpoint(n *Node) (string, bool) {
	if len(n.Words) < 2 {
		return missingValue, false
	}
	if _, err := host(n.arg(0)); err != nil {
		return fmt.Sprintf("%q is not an address, so keepalived ignores it", n.arg(0)), false
	}
	return portAt(n, 2)
}

// portAt accepts an optional port as word i.
func portAt(n *Node, i int) (string, bool) {
	word := n.arg(i - 1)
	if strings.Trim(word, "0") == "" {
		return "", true
	}
	port, whole := leadingNumber(word)
	if port < 1 || port > math.MaxUint16 {
		return fmt.Sprintf("%q is not a port, so keepalived ignores it", word), false
	}
	n.Words = slices.Replace(slices.Clone(n.Words), i, i+1, strconv.FormatInt(port, 10))
	if !whole {
		return fmt.Sprintf("keepalived reads the port %q as %d", word, port), true
	}
	return "", true
}

// virtualAddress accepts the arguments of virtual_server.
func virtualAddress(n *Node) (string, bool) {
	if n.arg(0) != "group" && n.arg(0) != "fwmark" {
		return endpoint(n)
	}
	mark := Node{Words: n.Words[1:]}
	if n.arg(0) == "group" {
		return required(&mark)
	}
	why, accepted := lenient(0, maxUnsigned)(&mark)
	n.Words = append([]string{n.Words[0]}, mark.Words[:min(len(mark.Words), 2)]...)
	return why, accepted
}

// noArguments reports values on the line of a list.
func noArguments(n *Node) (string, bool) {
	if len(n.Words) > 1 {
		return "keepalived ignores the values on this line: write them between { and }", true
	}
	return "", true
}
