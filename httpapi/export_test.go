package httpapi

// Limits, for the tests on real nodes.
const (
	MaxBodyBytes = maxBodyBytes
	MaxPageKeys  = maxPageKeys
	PieceBytes   = pieceBytes
)

// Helpers that those tests share with this package's.
var Answer, AppendJSONString = answer, appendJSONString
