package quoting

import (
	"regexp"
	"strings"
)

// zeroWidthSpace separates markup for which Slack's format has no escape.
const zeroWidthSpace = "\u200b"

var (
	chatMarkup = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", "](", "]"+zeroWidthSpace+"(")
	// chatMention matches @ at the start of a word, but not within a mail address.
	chatMention = regexp.MustCompile(`(^|[^\pL\pN])@(\pL)`)
)

// Chat returns s for the field "text" of a chat message, where it must mention nobody and disguise no link. Slack writes both in angle
// brackets. Mattermost and Discord, which accept the same message, also read @all and [label](URL).
func Chat(s string) string {
	return chatMention.ReplaceAllString(chatMarkup.Replace(s), "${1}@"+zeroWidthSpace+"${2}")
}
