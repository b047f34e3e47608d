module carillon.invalid/examples

go 1.27

require carillon.invalid/carillon v0.0.0

require github.com/coder/websocket v1.8.17 // indirect

replace carillon.invalid/carillon => ../clients/go
