package regression

import "time"

// Recipient is a kind of sink that every director of a paged site has.
type Recipient string

// The recipients.
const (
	Alertmanager Recipient = "alertmanager" // as the pager behind it sees it
	Shared       Recipient = "shared"       // one for all directors
	Local        Recipient = "local"        // one on each director, with the same name
	Failing      Recipient = "failing"      // it gets each message, and reports a failure
	Once         Recipient = "once"         // likewise, with retry_for: 0s
)

// Recipients lists all recipients.
var Recipients = []Recipient{Alertmanager, Shared, Local, Failing, Once}

// The measures of each recipient; see [Measure.Of].
const (
	Repeats   Measure = "repeats"    // messages whose key and state it already has
	PageDelay Measure = "page-delay" // the sum of the times from each loss to a new key
	LeftOpen  Measure = "left-open"  // keys after the repair
)

// MaxPageDelay is the delay of a page that does not come.
const MaxPageDelay = time.Minute

// Of returns a measure for one recipient, such as repeats/local.
func (m Measure) Of(r Recipient) Measure { return m + "/" + Measure(r) }

func recipientMeasures() (all []Measure) {
	for _, r := range Recipients {
		all = append(all, Repeats.Of(r), PageDelay.Of(r), LeftOpen.Of(r))
	}
	return all
}

// Message is about an incident.
type Message struct {
	At         time.Duration
	Key, State string
}

// Inbox has the messages that one instance of a recipient has got, in their order.
type Inbox []Message

// Summary is what a person makes of an [Inbox].
type Summary struct {
	Repeats, LeftOpen int
	Pages             []time.Duration // when keys were opened that were not open
}

// Summary evaluates the messages.
func (in Inbox) Summary() (s Summary) {
	const ended = "resolved"
	states := make(map[string]string)
	for _, m := range in {
		before := states[m.Key]
		switch wasOpen := before != "" && before != ended; {
		case m.State == before:
			s.Repeats++
		case m.State != ended && !wasOpen:
			s.Pages, s.LeftOpen = append(s.Pages, m.At), s.LeftOpen+1
		case m.State == ended && wasOpen:
			s.LeftOpen--
		}
		states[m.Key] = m.State
	}
	return s
}

// TotalDelay returns how long some losses have waited for their pages. A maximum would hide one silent loss behind another.
func TotalDelay(losses, pages []time.Duration) (total time.Duration) {
	for _, loss := range losses {
		delay := MaxPageDelay
		for _, page := range pages {
			if page >= loss {
				delay = min(delay, page-loss)
			}
		}
		total += delay
	}
	return total
}
