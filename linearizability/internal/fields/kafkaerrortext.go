package fields

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// This file reads an error as Kafka's protocol, the Java client, librdkafka or kafka-python writes it.

// kafkaErrors is indexed by the result of squeeze.
var kafkaErrors = func() map[string]KafkaError {
	index := map[string]KafkaError{}
	add := func(spelling, name string) {
		spelling = squeeze(spelling)
		stem := strings.TrimSuffix(spelling, "exception")
		for _, key := range []string{spelling, stem + "exception", stem + "error", spelling + "error"} {
			index[key] = KafkaError(name)
		}
	}
	for _, name := range kafkaErrorNames {
		add(name, name)
	}
	for alias, name := range kafkaErrorAliases {
		add(alias, name)
	}
	return index
}()

// The codes of the errors that librdkafka itself raises.
const lowestLocalCode, highestLocalCode, partitionEOFCode = -199, -101, -191

var (
	// librdkafkaError matches a constant of the C API, a printed error of confluent-kafka, or the name of a local error.
	librdkafkaError = regexp.MustCompile(`^(?:RD_KAFKA_RESP_ERR_|.*KafkaError\{(?:FATAL,)?code=)([A-Z_]+)|^(_[A-Z_]+)\b`)
	// pythonNumber matches what kafka-python prints before the name of a broker's error.
	pythonNumber = regexp.MustCompile(`^\[Error -?\d+\] `)
)

// KafkaErrorNamed returns the error of the protocol that a text names, or "". The text may be what a client prints: a
// description may follow the name, and an exception may have its package, and be wrapped in others.
func KafkaErrorNamed(text string) KafkaError {
	if name := librdkafkaName(text); name == librdkafkaUnknown {
		return "UNKNOWN_SERVER_ERROR"
	} else if name != "" {
		text = name
	}
	if e, known := librdkafkaErrors[text]; known || strings.HasPrefix(text, "_") {
		return e
	}
	for part := range strings.SplitSeq(text, ":") {
		name := className(part)
		if e, known := kafkaErrors[squeeze(name)]; known || !isException(name) {
			return e
		}
	}
	return ""
}

// librdkafkaName returns the name in a text that only librdkafka writes, or "".
func librdkafkaName(text string) string {
	if !strings.HasPrefix(text, "_") && !strings.HasPrefix(text, "RD_") && !strings.Contains(text, "{") {
		return ""
	}
	if match := librdkafkaError.FindStringSubmatch(text); match != nil {
		return match[1] + match[2]
	}
	return ""
}

// className returns the name with which a text begins, without its package and its arguments.
func className(text string) string {
	text = strings.TrimSpace(text)
	if strings.HasPrefix(text, "[") {
		text = pythonNumber.ReplaceAllString(text, "")
	}
	if end := strings.IndexAny(text, ":("); end >= 0 {
		text = text[:end]
	}
	return strings.TrimSpace(text[strings.LastIndexByte(text, '.')+1:])
}

// isException reports whether a text begins with the name of an exception of Java or Python.
func isException(text string) bool {
	name := className(text)
	suffixed := strings.HasSuffix(name, "Exception") || strings.HasSuffix(name, "Error") && name != "Error"
	return suffixed && !strings.Contains(name, " ") || slices.Contains(pythonExceptions, name)
}

// isClientError reports whether a text is the error of a client, and not a reply of the broker.
func isClientError(text string) bool {
	if code, err := strconv.Atoi(Integral(text)); err == nil {
		return lowestLocalCode <= code && code <= highestLocalCode
	}
	return isException(text) || librdkafkaName(text) != "" || librdkafkaErrors[text] != "" || text == librdkafkaUnknown
}

// KafkaErrorNumbered returns the error whose code is the text, or "" if that is no valid code.
func KafkaErrorNumbered(text string) KafkaError {
	switch code, err := strconv.ParseInt(Integral(text), 10, 16); {
	case err != nil, code < lowestLocalCode, highestLocalCode < code && code < -1:
		return ""
	case code == partitionEOFCode:
		return KafkaSuccess
	case code >= -1 && int(code)+1 < len(kafkaErrorNames):
		return KafkaError(kafkaErrorNames[code+1])
	default:
		return KafkaError("error code " + strconv.FormatInt(code, 10))
	}
}
