// Package statements implements the commands that apply to every kind of statement: show, sign, merge, submit and
// verify. It also writes the drafts of the commands in the packages body and operator. The logic is in
// internal/notified/drafting.
package statements
