package admin

// Established is the state of a session in which routes are exchanged.
const Established = "established"
