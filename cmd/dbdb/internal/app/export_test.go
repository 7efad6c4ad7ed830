package app

// These names serve the tests that also need package apptest, which imports this package.
var (
	ParseOptions = parseOptions
	NodeFlags    = new(options).specs()
)
