package process

// ConfigError is an error in the configuration file. The daemon has not changed anything yet.
type ConfigError struct{ Err error }

func (e *ConfigError) Error() string { return e.Err.Error() }
func (e *ConfigError) Unwrap() error { return e.Err }
