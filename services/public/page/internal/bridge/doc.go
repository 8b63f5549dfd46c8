// Package bridge has the calls to JavaScript that the in-browser programs share. It is empty on other systems.
package bridge
