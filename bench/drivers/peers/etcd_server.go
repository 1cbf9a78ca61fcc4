//go:build server

package main

// The server is built from this module too, so that go.sum pins it.
import _ "go.etcd.io/etcd/server/v3/etcdmain"
