module carillon.invalid/examples

go 1.25

require carillon.invalid/carillon v0.0.0

replace carillon.invalid/carillon => ../clients/go
