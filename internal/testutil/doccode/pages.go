// Package doccode extracts the code from the documentation: the files that readers create, and the commands that they type. Tests
// run this code, so that the documentation remains correct.
package doccode

import (
	"os"
	"regexp"
	"strings"
)

// File is a complete file in a page.
type File struct{ Name, Text string }

// Code is the content of the code blocks of a page, indented or fenced, in the order of the page.
type Code struct {
	Files    []File
	Commands []string
}

var (
	// fileName is the comment at the start of a file, such as "# /etc/drover/director.yaml".
	fileName = regexp.MustCompile(`^# ([A-Za-z0-9_./-]+\.[a-z]+)$`)
	// command matches lines that start with a known program, with or without a prompt, but not diagrams or output.
	command = regexp.MustCompile(`^(?:[$#] )?((?:(?:sudo|\.?/?build/[a-z-]+|make|git|cd|go|apt|apt-get|dpkg|systemctl|drover(?:-[a-z]+)?)(?: .*)?)$)`)
	fence   = regexp.MustCompile("^ *```")
)

// Read parses a page.
func Read(path string) (*Code, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	c := new(Code)
	for _, block := range blocks(string(b)) {
		c.add(block)
	}
	return c, nil
}

// blocks returns the lines of each code block, without indentation.
func blocks(page string) [][]string {
	var out [][]string
	var block []string
	end := func() {
		if len(block) > 0 {
			out = append(out, block)
		}
		block = nil
	}
	fenced, indent := false, 0
	for line := range strings.Lines(page) {
		line = strings.TrimRight(line, "\r\n \t")
		own := len(line) - len(strings.TrimLeft(line, " "))
		switch {
		case fence.MatchString(line):
			end()
			fenced, indent = !fenced, own
		case fenced:
			block = append(block, line[min(indent, own):])
		case line == "":
			if len(block) > 0 {
				block = append(block, "")
			}
		case own < 4:
			end()
		default:
			if len(block) == 0 {
				indent = own
			}
			block = append(block, line[min(indent, own):])
		}
	}
	end()
	return out
}

// add parses a block. A file ends where the next one starts, or at an empty line before a command.
func (c *Code) add(block []string) {
	file, empty := false, false
	for i := 0; i < len(block); i++ {
		line := block[i]
		typed := command.FindStringSubmatch(line)
		switch name := fileName.FindStringSubmatch(line); {
		case name != nil:
			c.Files = append(c.Files, File{Name: name[1]})
			file = true
		case file && (typed == nil || !empty):
			f := &c.Files[len(c.Files)-1]
			f.Text += line + "\n"
		case typed != nil:
			file = false
			text, _, _ := strings.Cut(typed[1], "  #")
			for strings.HasSuffix(text, "\\") && i+1 < len(block) {
				i++
				text = strings.TrimSpace(strings.TrimSuffix(text, "\\")) + " " + strings.TrimSpace(block[i])
			}
			c.Commands = append(c.Commands, strings.TrimSpace(text))
		}
		empty = line == ""
	}
	for i := range c.Files {
		c.Files[i].Text = strings.TrimRight(c.Files[i].Text, "\n") + "\n"
	}
}

// Named returns the contents that the page has for a file.
func (c *Code) Named(name string) []string {
	var out []string
	for _, f := range c.Files {
		if f.Name == name {
			out = append(out, f.Text)
		}
	}
	return out
}
