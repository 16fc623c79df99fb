// Package version holds the version number of purgelab and purgelabd.
package version

// Number is the version of purgelab and purgelabd, and follows semantic versioning.
// docs/compatibility.md says how to upgrade from earlier releases.
const Number = "0.9.0"
