package spec

import "slices"

// IsDatabasePort reports whether a port is the usual one of LDAP, SQL Server, Oracle, MySQL, PostgreSQL, PgBouncer or MongoDB.
func IsDatabasePort(port uint16) bool {
	return slices.Contains([]uint16{389, 636, 1433, 1521, 3306, 5432, 6432, 27017}, port)
}

// HasSingleWriter reports whether s is a database that gives the clients of its pool to one listed server, like the result of drover init
// --writes one. Its servers with weight 0 are replicas: they are not out for maintenance, and stay so after a drain.
func (s *Service) HasSingleWriter() bool {
	writers := 0
	for i := range s.RealServers {
		writers += int(min(s.RealServers[i].Weight, 1))
	}
	return s.Pool != "" && writers == 1 && IsDatabasePort(s.Port)
}
