// Package version holds the version number of purgelab and purgelabd.
package version

// Number is the version of purgelab and purgelabd, and follows semantic versioning.
// docs/operations.md lists the earlier releases.
const Number = "0.4.0"
