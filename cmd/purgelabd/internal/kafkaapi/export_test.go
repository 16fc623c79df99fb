package kafkaapi

// The external tests need these. They cannot be internal, because servertest imports this package.
var SealBatch = sealBatch

const MaxBatchBytes = maxBatchBytes
