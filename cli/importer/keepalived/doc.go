// Package keepalived reads the configuration of keepalived as a specification.
//
// Each line passes through three stages. [reader] removes comments, follows includes, selects the lines for this host, substitutes
// parameters, repeats sequences, and splits the result into statements. [parser] reads these in order with a table of keywords for each
// level, as the processes of keepalived do: only a keyword opens a block. [converter] turns the blocks into virtual IPs, services and
// checks. Each stage leaves a note for whatever it skips, and a directive that the converter has not marked is reported as not translated.
package keepalived
