// Package notify sends events to operators: through webhooks, programs and mail.
//
// [Notifier.Add] never blocks: it queues the event and returns. Each sink has its own queue and goroutine, and receives its events in
// order. Failed deliveries are retried at growing intervals until an event is too old. A slow or failed sink therefore does not delay the
// others. Dropped events are counted and reported.
package notify
