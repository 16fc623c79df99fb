package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"purgelab/internal/output"
	"purgelab/linearizability/check"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/history"
	"purgelab/model/op"
)

var certificateKind = output.Beginning("a certificate", `partition \d+\n(\z|partition \d+\n|\d+[:\d]*( \w+(=-?\d+)?)*\n)`)

// needsCertificates is the precondition of commands that use a certificate: a stored linearization
// that proves a history correct. It returns a usage error if certificates are not implemented for
// the broker semantics c.
func needsCertificates(c *contract.Contract, h *contract.History) error {
	if !c.HasCertificates() {
		return usageError("%s: certificates are supported for --semantics restart, continue, kafka and iggy, but not for %s", h.Path, c.Name)
	}
	return nil
}

// writeCertificate writes a certificate: the linearization of each partition, which proves that the
// history passes. If a partition has no linearization, it prints a notice and writes no file.
func writeCertificate(cmd *cobra.Command, file string, c *contract.Contract, h *contract.History, all []check.Result) error {
	if err := needsCertificates(c, h); err != nil {
		return err
	}
	for _, r := range all {
		if r.Order == nil {
			fmt.Fprintf(cmd.ErrOrStderr(), "purgelab: no certificate: partition %d (%s) has no verified linearization\n", r.Partition, r.Verdict)
			return nil
		}
	}
	return output.Write(file, certificateKind, func(w io.Writer) error { return c.WriteCertificate(w, h, all) })
}

// verifyHistory checks a history against a certificate, which is a file that holds a linearization of
// each partition. It prints the result to the io.Writer named text.
func verifyHistory(cmd *cobra.Command, text io.Writer, certificate string, c *contract.Contract, h *contract.History) (*checkLine, error) {
	if err := needsCertificates(c, h); err != nil {
		return nil, err
	}
	f, err := history.Open(certificate)
	if err != nil {
		return nil, &exitError{exitUsage, err}
	}
	defer f.Close()
	r, count, err := c.VerifyCertificate(cmd.Context(), h, f)
	if err != nil {
		return nil, usageError("%s: %w", certificate, err)
	}
	parts := map[op.Partition]bool{}
	for _, o := range h.Operations() {
		parts[o.Partition] = true
	}
	fmt.Fprintf(text, "%s: %s, by certificate %s: %s in %s\n  contract: %s\n",
		h.Path, r, certificate, plural(count, "operation"), plural(len(parts), "partition"), c.Describe())
	line := &checkLine{File: h.Path, Contract: c.Declaration(), Result: r}
	printPointers(text, line)
	return line, nil
}
