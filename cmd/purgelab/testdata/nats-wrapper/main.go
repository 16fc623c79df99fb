// Command nats-wrapper stands for a checkout of NATS in the test of the broker guide, where compiling NATS for
// each commit would take minutes. It runs the server that NATS_SERVER names.
package main

import (
	"errors"
	"log"
	"os"
	"path/filepath"
	"regexp"
	"syscall"
)

// The test's commits change this value.
const losesData = false

func main() {
	if losesData {
		if err := removeMessages(os.Args[len(os.Args)-1]); err != nil {
			log.Fatal(err)
		}
	}
	log.Fatal(syscall.Exec(os.Getenv("NATS_SERVER"), os.Args, os.Environ()))
}

// removeMessages removes the message files of each stream in the data directory of a configuration.
func removeMessages(configFile string) error {
	config, err := os.ReadFile(configFile)
	if err != nil {
		return err
	}
	dataDir := regexp.MustCompile(`store_dir: "([^"]+)"`).FindSubmatch(config)[1]
	files, err := filepath.Glob(string(dataDir) + "/jetstream/*/streams/*/msgs/*")
	for _, file := range files {
		err = errors.Join(err, os.Remove(file))
	}
	return err
}
