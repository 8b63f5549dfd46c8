//go:build lacre_interval_only

package billing

// The browser's checker for bill files reads only interval meters, and must stay below 3 MB.
const billsStations = false
