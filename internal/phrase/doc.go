// Package phrase builds the parts of messages for people: plurals, lists, shortened text, and the causes of errors.
package phrase
