// A program outside this repository needs no replace line: go get github.com/lacre-metrology/lacre/core/receipt
module github.com/lacre-metrology/lacre/examples/verify-go

go 1.27.0

require github.com/lacre-metrology/lacre v0.0.0

require (
	github.com/oasisprotocol/curve25519-voi v0.0.0-20230904125328-1f23a7beb09a // indirect
	github.com/transparency-dev/merkle v0.0.2 // indirect
	golang.org/x/crypto v0.62.0 // indirect
	golang.org/x/sys v0.51.0 // indirect
	google.golang.org/protobuf v1.36.12 // indirect
)

replace github.com/lacre-metrology/lacre => ../..
