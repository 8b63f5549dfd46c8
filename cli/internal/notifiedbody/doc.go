// Package notifiedbody implements the commands of a notified body: they test modules, draft statements on approvals,
// meters and national tables, list what is registered, and send canaries. Package statements signs and submits the
// drafts.
package notifiedbody
