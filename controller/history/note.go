package history

import (
	"fmt"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/internal/phrase"
)

// A stored change has one text, so invisible characters separate the parts of a note.
// [phrase.Line] removes them from the texts of users.
const (
	messageMark = "\u2063"
	drainMark   = "\u2064"

	// minSummary is the number of bytes that a long message leaves to the summary.
	minSummary = 64
)

// Note describes a change in the history.
type Note struct {
	Summary string          // what has changed, according to the director; "" if an earlier release has stored the change
	Message string          // the reason or the command, according to the client
	Applied replica.Version // for a drain, the applied version that stays in force; otherwise zero
}

// IsDrain reports whether a change is known to only start or end the drains of commands.
func IsDrain(e replica.Entry) bool {
	return strings.Contains(e.What, drainMark) && !ParseNote(e.What).Applied.IsZero()
}

// Encode returns n as one printable line of at most [replica.MaxWhat] bytes.
func (n Note) Encode() string {
	tail := ""
	if !n.Applied.IsZero() {
		tail = drainMark + " on " + n.Applied.String()
	}
	room := replica.MaxWhat - len(tail) - len(messageMark+" ()")
	message := shorten(n.Message, room-min(len(n.Summary), minSummary))
	summary := shorten(n.Summary, room-len(message))
	if message != "" {
		message = " (" + message + ")"
	}
	return summary + messageMark + message + tail
}

// shorten returns s as one line of at most so many bytes, with an ellipsis if it was longer.
func shorten(s string, most int) string {
	s = phrase.Line(s, most+len("\U0010ffff"))
	if len(s) > most {
		return phrase.Clip(s, most-len("...")) + "..."
	}
	return s
}

// ParseNote decodes the text of a stored change.
func ParseNote(text string) (n Note) {
	summary, rest, ok := strings.Cut(text, messageMark)
	if !ok {
		return Note{Message: text}
	}
	message, applied, _ := strings.Cut(rest, drainMark+" on ")
	n.Summary, n.Message = summary, strings.TrimSuffix(strings.TrimPrefix(message, " ("), ")")
	n.Applied, _ = replica.ParseVersion(applied) // zero unless it is a drain
	return n
}

// RollbackTo returns the message of a rollback without a reason.
func RollbackTo(version string) string { return "rollback to " + version }

// VerificationFailed starts the message with which a verification restores a version. It is part of the stored format.
const VerificationFailed = "verification failed: "

func (n Note) byVerification() bool { return strings.HasPrefix(n.Message, VerificationFailed) }

// repeats reports whether the message adds nothing to the summary.
func (n Note) repeats() bool {
	return n.Message == "" || n.Message == n.Summary || strings.HasPrefix(n.Summary, n.Message+": ")
}

// isCommand reports whether the message is a command line, or the default for a drain: "drain SERVER", and optionally a service.
func (n Note) isCommand() bool {
	words := strings.Fields(n.Message)
	if n.Applied.IsZero() || len(words) < 2 || len(words) > 3 || !strings.HasPrefix(n.Summary, words[0]+" ") {
		return strings.HasPrefix(n.Message, "drover ")
	}
	return edit.ParseServer(words[1]).Addr.IsValid() || slices.Contains(strings.Fields(strings.ReplaceAll(n.Summary, ",", "")), words[1])
}

// Reason returns the message unless it is a command line, or repeats the summary.
func (n Note) Reason() string {
	if n.isCommand() || n.repeats() || n.Summary == "" {
		return ""
	}
	return n.Message
}

// String returns the summary, followed by the reason or the command.
func (n Note) String() string {
	switch {
	case n.Summary == "":
		return n.Message
	case n.repeats():
		return n.Summary
	case n.Reason() != "":
		return fmt.Sprintf("%s (reason: %s)", n.Summary, n.Message)
	}
	return fmt.Sprintf("%s (%s)", n.Summary, n.Message)
}

// Printable removes the separators from a text that quotes a stored note.
func Printable(text string) string {
	return strings.NewReplacer(messageMark, "", drainMark, "").Replace(text)
}
