package output

import "strings"

// WrapCommand indents a shell command, and breaks it into lines of a width that still run when they are pasted. It never breaks a word or a
// quotation. With 0 columns, it only indents.
func WrapCommand(command string, columns int) string {
	const indent, continuation = "    ", " \\"
	if columns == 0 {
		return indent + command
	}
	words, comment := shellWords(command)
	var lines []string
	for _, word := range words {
		last := len(lines) - 1
		switch {
		case last < 0:
			lines = append(lines, indent+word)
		case Width(lines[last])+1+Width(word)+len(continuation) > columns:
			lines[last] += continuation
			lines = append(lines, indent+"  "+word)
		default:
			lines[last] += " " + word
		}
	}
	if comment != "" {
		for line := range strings.SplitSeq(Wrap(comment, columns-len(indent+"# ")), "\n") {
			lines = append(lines, indent+"# "+strings.TrimSpace(line))
		}
	}
	return strings.Join(lines, "\n")
}

// shellWords splits a command at the spaces outside of quotations, and separates the comment at its end.
func shellWords(command string) (words []string, comment string) {
	var quote byte
	start := 0
	for i := 0; i < len(command); i++ {
		switch c := command[i]; {
		case c == '\\' && quote != '\'':
			i++
		case quote != 0:
			if c == quote {
				quote = 0
			}
		case c == '\'' || c == '"':
			quote = c
		case c == '#' && i == start:
			return words, strings.TrimSpace(command[i+1:])
		case c == ' ':
			if i > start {
				words = append(words, command[start:i])
			}
			start = i + 1
		}
	}
	if start < len(command) {
		words = append(words, command[start:])
	}
	return words, ""
}
