// Package operator implements the commands that found and run a network: init, network, node, key, certificate,
// config, status, doctor, ledger, recovery and witness. The protocol behind their flag --folder is in
// internal/network/foldersync.
package operator
