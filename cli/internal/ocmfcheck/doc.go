// Package ocmfcheck implements the commands that examine a charging station's signed records offline:
// "lacre ocmf verify" and "lacre ocmf key". Package metering has the commands that import such records into a ledger.
package ocmfcheck
