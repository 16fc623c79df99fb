package history

const RatioFrom = ratioFrom
