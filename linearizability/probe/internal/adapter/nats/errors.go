package nats

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"purgelab/linearizability/probe/internal/adapter"
)

// Error codes of the JetStream API, from the server's errors.json.
const (
	noMessageFound     = 10037
	sequenceNotFound   = 10043
	deletionFailed     = 10057
	streamNameInUse    = 10058
	streamNotFound     = 10059
	consumerNotFound   = 10014
	consumerNotCreated = 10012
	consumerExists     = 10148
	invalidReset       = 10204
)

// temporaryCodes are the errors that may end without any change to the configuration.
var temporaryCodes = []int{
	10004, 10008, 10009, 10076, // the cluster is not available, the node does not lead, or JetStream has stopped
	10023, 10028, 10047, // the server has too little memory or storage
	10118, 10119, 10194, 10195, // a stream or a consumer is offline
	10158, 10163, 10180, // an earlier write is still being replicated
	10167, 10210, 10211, // too many requests
}

// limits names what each error that results from the configuration refers to.
var limits = map[int]string{
	10002: "the account's max_file or max_mem",
	10026: "max_consumers",
	10027: "the account's max_streams",
	10039: "the account's access to JetStream",
	10054: "the stream's max_msg_size",
	10097: "the size of headers",
	10109: "a sealed stream",
	10120: "the account's tiers",
	10121: "max_ack_pending",
	10122: "the account's limit on a stream's max_bytes",
	10125: "the server's max_request_batch",
	10153: "the limit on inactive_threshold",
	10185: "the server's API level",
}

// limitTexts identify a limit in the errors that share a code with failures of the store, such as 10077.
var limitTexts = []string{
	"maximum messages exceeded", "maximum messages per subject exceeded", "maximum bytes exceeded", "message too large",
	"not permitted", "no space left on device", "disk quota exceeded",
}

type apiError struct {
	Code        int    `json:"err_code"`
	Description string `json:"description"`
}

func (e *apiError) Error() string {
	if limit, ok := limits[e.Code]; ok {
		return fmt.Sprintf("%s (%d, for %s)", e.Description, e.Code, limit)
	}
	return fmt.Sprintf("%s (%d)", e.Description, e.Code)
}

// Is matches adapter.ErrLimit for a limit, and adapter.ErrReply for any error that is not temporary.
func (e *apiError) Is(mark error) bool {
	if mark == adapter.ErrLimit {
		return limits[e.Code] != "" || slices.ContainsFunc(limitTexts, func(text string) bool { return strings.Contains(e.Description, text) })
	}
	return mark == adapter.ErrReply && !slices.Contains(temporaryCodes, e.Code)
}

func hasCode(err error, code int) bool {
	e, ok := errors.AsType[*apiError](err)
	return ok && e.Code == code
}

// pullError returns the error for the status that ends a pull.
func pullError(status, description string) error {
	err := fmt.Errorf("status %s %s", status, description)
	if strings.HasPrefix(description, "Exceeded MaxRequest") {
		return adapter.Limit(err)
	}
	return err
}
