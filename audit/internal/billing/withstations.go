//go:build !lacre_interval_only

package billing

// billsStations reports whether this build has the code that bills charging stations.
const billsStations = true
