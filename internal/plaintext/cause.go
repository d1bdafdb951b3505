package plaintext

import (
	"context"
	"os"
	"strings"
)

var causes = strings.NewReplacer(context.DeadlineExceeded.Error(), "timed out", os.ErrDeadlineExceeded.Error(), "timed out",
	context.Canceled.Error(), "interrupted")

// Cause returns the text of an error for operators, without Go's terms for timeouts and cancellation.
func Cause(err error) string { return causes.Replace(err.Error()) }
