//go:build !linux

package importer

import bolt "go.etcd.io/bbolt"

func unmapPages(*bolt.DB, *bolt.Tx) {}
