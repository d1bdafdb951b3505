package cmdline

// Exit statuses in addition to 0, 1 and 2.
const (
	ExitNoDirector = 3
	ExitConflict   = 4
	ExitUnknown    = 5 // a change may have been made
	ExitRejected   = 6 // a change is stored, but distributors or agents reject it
	ExitDiffers    = 7 // of drover diff --detailed-exit-code
)
