// Package nginx translates the configuration of nginx into a distributor's.
package nginx
