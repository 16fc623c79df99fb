//go:build ignore

// This program wrote the archives beside it. Run it in a checkout of the release, with the
// output directory as its argument. release_test.go states what they must contain.
package main

import (
	"archive/zip"
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"time"

	"purgelab/impl/node"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

func main() {
	for _, design := range []replica.Design{replica.Ordered, replica.ResetRecord, replica.Advance} {
		write(design.String()+"-stopped", design, func(p *node.Partition, _ int) { check(p.Close()) })
		write(design.String()+"-killed", design, kill)
	}
	write("ordered-large-append", replica.Ordered, func(p *node.Partition, replicas int) {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		_, err := p.Do(ctx, &op.Request{Kind: op.Append, Payloads: slices.Repeat([]op.Payload{"x"}, 131_073)})
		log.Println("large append:", err) // it stops the replicas of the release
		time.Sleep(time.Second)
		kill(p, replicas)
	})
}

func kill(p *node.Partition, replicas int) {
	for id := 1; id <= replicas; id++ {
		p.Kill(id)
	}
}

func write(name string, design replica.Design, finish func(*node.Partition, int)) {
	root, err := os.MkdirTemp("", name)
	check(err)
	defer os.RemoveAll(root)
	config := replica.Config{Cluster: 7, Design: design, CheckpointOps: 16, SegmentBytes: 1 << 10, JournalBytes: 2 << 10}
	replicas := 1 // under reset-record, only a metadata plane would make followers purge
	if design != replica.ResetRecord {
		replicas, config.Compact = 3, replica.Compaction{Ops: 24, Keep: 4}
	}
	p, err := node.OpenPartition(node.Options{Root: root, Replica: config}, replicas)
	check(err)
	do := func(req op.Request) op.Reply {
		reply, err := p.Do(context.Background(), &req)
		check(err)
		if reply.Code != op.OK {
			log.Fatalf("%s: %v: %v", name, req.Kind, reply.Code)
		}
		return reply
	}
	bookmark := func(id uint32, at op.Position) {
		do(op.Request{Kind: op.StoreBookmark, Key: op.Key{ID: id}, At: at})
	}

	bookmark(1, do(op.Request{Kind: op.Append, Payloads: []op.Payload{"purged"}}).Position)
	do(op.Request{Kind: op.Purge, Intent: 1})
	var at []op.Position
	for i := range 50 {
		if i == 5 && design != replica.ResetRecord {
			check(p.Stop(3)) // it returns through a state transfer
		}
		at = append(at, do(op.Request{Kind: op.Append, Payloads: []op.Payload{op.Payload(fmt.Sprintf("m%d", i))}}).Position)
	}
	if design != replica.ResetRecord {
		check(p.Start(3))
		do(op.Request{Kind: op.DeleteRecords, At: at[10]})
	}
	bookmark(2, at[20])
	session := do(op.Request{Kind: op.Register}).Session
	reply := do(op.Request{Kind: op.Append, Session: session, Sequence: 1, Payloads: []op.Payload{"m50"}})
	log.Println(name, "session", session, "bookmark", at[20], "last", reply.Position)
	time.Sleep(2 * time.Second)
	finish(p, replicas)

	f, err := os.Create(filepath.Join(os.Args[1], name+".zip"))
	check(err)
	archive := zip.NewWriter(f)
	check(archive.AddFS(os.DirFS(root)))
	check(archive.Close())
	check(f.Close())
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
