package proxy

import (
	"bytes"
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/distributor/internal/message"
)

// isGRPC reports whether the content type is gRPC. gRPC-Web is excluded, because its clients use the HTTP status.
func isGRPC(contentType []byte) bool {
	rest, ok := bytes.CutPrefix(contentType, []byte("application/grpc"))
	return ok && (len(rest) == 0 || rest[0] != '-')
}

// isStream reports whether a response of this content type may have long pauses: gRPC and server-sent events.
func isStream(contentType []byte) bool {
	return bytes.HasPrefix(contentType, []byte("application/grpc")) || bytes.HasPrefix(contentType, []byte("text/event-stream"))
}

// grpcStatus converts an HTTP status to a gRPC status. The mapping equals the one that gRPC clients use for responses without a gRPC
// status, except for client limits, which must not cause an immediate retry.
func grpcStatus(status int) int {
	switch status {
	case http.StatusBadRequest:
		return 13 // INTERNAL
	case http.StatusUnauthorized:
		return 16 // UNAUTHENTICATED
	case http.StatusForbidden:
		return 7 // PERMISSION_DENIED
	case http.StatusNotFound:
		return 12 // UNIMPLEMENTED
	case http.StatusRequestEntityTooLarge, http.StatusTooManyRequests:
		return 8 // RESOURCE_EXHAUSTED
	case http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return 14 // UNAVAILABLE
	}
	return 2 // UNKNOWN
}

// grpcStatusOfReset returns the status that a gRPC client derives from a reset (gRPC over HTTP2, "Errors").
func grpcStatusOfReset(code message.ResetCode) int {
	switch code {
	case message.Refused:
		return 14 // UNAVAILABLE
	case message.Cancel:
		return 1 // CANCELLED
	case message.Overload:
		return 8 // RESOURCE_EXHAUSTED
	case message.Insecure:
		return 7 // PERMISSION_DENIED
	default:
		return 13 // INTERNAL
	}
}

// convertToGRPC turns an error response into one without messages, whose header has the status.
func (r *ownResponse) convertToGRPC() {
	text := strings.TrimSpace(r.content)
	if text == "" || len(text) > 500 || strings.Contains(text, "<") {
		text = strconv.Itoa(r.status) + " " + http.StatusText(r.status)
	}
	b := fmt.Appendf(bytes.Clone(r.fields), "Grpc-Status: %d\r\nGrpc-Message: ", cmp.Or(r.grpcStatus, grpcStatus(r.status)))
	for _, c := range []byte(text) {
		if c < ' ' || c > '~' || c == '%' {
			b = fmt.Appendf(b, "%%%02X", c)
		} else {
			b = append(b, c)
		}
	}
	*r = ownResponse{status: http.StatusOK, fields: append(b, "\r\n"...), contentType: "application/grpc", refusal: r.refusal}
}
