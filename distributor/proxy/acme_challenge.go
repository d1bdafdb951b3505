package proxy

import "net/http"

// answerChallenge is the step that responds to http-01 challenges (RFC 8555, section 8.3), which take precedence over all routes.
func (x *exchange) answerChallenge() verdict {
	text, ok := x.client.w.challenges[string(x.request.Target)]
	if !ok {
		return proceed
	}
	x.reply(&ownResponse{status: http.StatusOK, contentType: "application/octet-stream", content: text})
	return stop
}
