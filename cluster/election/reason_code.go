package election

var reasonCodes = [...]string{
	HeldByOther:  "held_by_other",
	Reserved:     "reserved",
	Silent:       "just_started",
	OldEpoch:     "old_epoch",
	OldVersion:   "old_version",
	NewSession:   "new_session",
	OtherConfig:  "other_settings",
	OldList:      "old_voters",
	OtherCluster: "other_cluster",
}

// Code returns the stable name of r for programs; "" for NoReason and unknown values.
func (r Reason) Code() string {
	if int(r) < len(reasonCodes) {
		return reasonCodes[r]
	}
	return ""
}
