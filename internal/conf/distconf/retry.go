package distconf

import (
	"slices"
	"strconv"

	"github.com/drover-lb/drover/internal/conf"
)

// RetryOn lists the results after which a request without side effects is sent to one other server.
type RetryOn struct {
	Timeout  bool
	Statuses []int
}

// retryOn returns nil for an empty list.
func retryOn(r *conf.Reader, list conf.List) *RetryOn {
	if len(list) == 0 {
		return nil
	}
	out := new(RetryOn)
	for _, v := range list {
		switch status, _ := strconv.Atoi(v.Text); {
		case v.Text == "timeout":
			out.Timeout = true
		case status < 400 || status > 599:
			r.Errorf(v.Pos, "retry_on", "%q must be timeout or a status between 400 and 599, as in [timeout, 502, 503]", v.Text)
		case !slices.Contains(out.Statuses, status):
			out.Statuses = append(out.Statuses, status)
		}
	}
	return out
}
