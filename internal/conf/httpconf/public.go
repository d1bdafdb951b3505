package httpconf

// PublicField is the header field with which a route asks a distributor's page to show only names and numbers. Any value counts.
const PublicField = "Drover-Public"
