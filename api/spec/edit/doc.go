// Package edit modifies the text of a specification, one service or real server at a time. The rest of the text, including comments and
// layout, is unchanged byte for byte. The package has no side effects.
//
// A change is first applied to the parsed values, and then to the parts of the text that differ. The new text is parsed again and compared
// with the expected values. If they differ, which can happen if the change affects anchors and aliases, the whole document is formatted
// again and loses its comments: see [Result.Rewritten].
package edit
