// Package notifyconf parses the `notify:` list of a director's file: the recipients of events.
//
// It only parses values, and reports errors with line and column. Package notify sends the events.
package notifyconf
