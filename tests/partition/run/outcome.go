package run

import (
	"fmt"
	"net/http"
	"strings"

	"dbdb/kvstore/api"
	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"
)

// This file interprets the status that an HTTPClient has got. It decides whether the request took effect, and whether
// a correct cluster may return that status to a valid request.

// outcomeOf returns what a status says about the effect of a request, according to the API's documentation.
// mayHaveWritten is false for a read, and for a request that never got a connection.
func outcomeOf(status int, mayHaveWritten bool) history.Outcome {
	switch status {
	case http.StatusOK, http.StatusNoContent, http.StatusNotModified,
		http.StatusNotFound, http.StatusNotAcceptable, http.StatusPreconditionFailed:
		return history.Succeeded // A missing key or a false condition is also a definite result.
	case noResponse, http.StatusGatewayTimeout:
		if mayHaveWritten {
			return history.Unknown // The write may have been committed, or may still be committed later.
		}
		return history.Failed
	case http.StatusInternalServerError:
		return history.Unknown
	default:
		return history.Failed // The node has rejected the request, which therefore had no effect.
	}
}

// checkFailure reports a violation of the client's guarantee if nothing explains why a request did not succeed.
func (c *HTTPClient) checkFailure(resp Response) {
	if c.Guarantee == noGuarantee || c.isAllowedError(resp) {
		return
	}
	summary := fmt.Sprintf("unexpected status %d: %s", resp.Status, strings.TrimSpace(resp.Body))
	c.Violate(verdict.WrongResult, c.Guarantee, summary, resp.Op)
}

// IsRejection reports whether a response has a 4xx status that neither load nor the run's configuration explains.
func (c *HTTPClient) IsRejection(resp Response) bool {
	return resp.Status/100 == 4 && !c.isAllowedError(resp)
}

// isAllowedError reports whether faults, load or the run's configuration can explain an error for a valid request.
func (c *HTTPClient) isAllowedError(resp Response) bool {
	if resp.Status == noResponse || resp.Status == http.StatusGatewayTimeout {
		return true // A fault can delay any request, or break its connection.
	}
	if resp.Code() == api.QuotaExceeded.Code {
		return c.World.Quota != 0
	}
	isUnavailable := resp.Status == http.StatusServiceUnavailable
	isOverloaded := resp.Status == http.StatusTooManyRequests
	return isUnavailable || isOverloaded
}
