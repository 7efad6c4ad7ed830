package workload

// This file checks backups: an export is a consistent state that has all earlier writes, and an import restores it.
//
// The workload runs dbdb export at one node after another, and records each backup as a scan, which package model
// judges. It then runs dbdb import --exact against a second cluster, which must end up with the backup's keys and
// values, and no others.

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"dbdb/httpapi/client"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/model"
	"dbdb/tests/partition/run"
	"dbdb/tests/verdict"
)

// restoreBackups exports and restores backups until the faults end.
func restoreBackups(r *run.Env) {
	target := r.NewRestoreClient()
	defer target.Close()
	r.Await("the other cluster starts", func() bool {
		_, err := target.List(r.Ctx, "")
		return err == nil
	})
	for node := 0; r.Running(); node = (node + 1) % r.Size {
		r.Think(150 * time.Millisecond)
		backup, contents, err := export(r, node)
		if err != nil {
			continue // A fault may keep the node from serving the export.
		}
		r.Recorded.AddView(contents)
		checkRestore(r, target, backup, contents)
	}
}

// export runs dbdb export at a node. It returns the command's output, and the same contents as a read for the model.
func export(r *run.Env, node int) (backup []byte, contents *model.Read, err error) {
	op := history.Op{Client: "backup at " + history.NodeName(node), Text: "dbdb export", Call: r.Now()}
	var output bytes.Buffer
	ctx, cancel := context.WithTimeout(r.Ctx, time.Second+r.World.TimeForSteps(2))
	err = r.Command(ctx, nil, &output, "export", "--http", r.NodeAddr(node), appPrefix)
	cancel()
	if err != nil {
		return nil, nil, err
	}
	op.Return = r.Now()
	op.Outcome = history.Succeeded

	// A backup has the format of a scan, but leaves out the keys that have a TTL.
	backup = output.Bytes()
	contents = &model.Read{Op: op, Guarantee: history.Backups, Query: &model.Query{Prefix: appPrefix, SkipTTLs: true}}
	readBatch(r, json.NewDecoder(bytes.NewReader(backup)), contents)
	return backup, contents, nil
}

// checkRestore restores a backup, and requires the target cluster to have exactly the backup's contents.
func checkRestore(r *run.Env, target *client.Client, backup []byte, contents *model.Read) {
	restored, err := restore(r, target, backup)
	if errors.Is(err, client.ErrOutcomeUnknown) && r.World.HasSlowestDisks() {
		return // A write may time out on such disks, and import does not retry a deletion.
	}
	isEqual := func(saved model.Entry, found client.Entry) bool {
		return saved.Key == found.Key && saved.Value == model.Abbreviate(found.Value)
	}
	r.Checked(history.Backups, 1)
	switch {
	case r.Ctx.Err() != nil: // The run was aborted, which may have interrupted the import.
	case err != nil:
		summary := fmt.Sprint("a backup could not be restored: ", err)
		r.Violate(verdict.NoProgress, history.Backups, summary, contents.Describe(""))
	case !slices.EqualFunc(contents.Entries, restored, isEqual):
		summary := "a restored cluster differs from its backup"
		imported := r.Event("restore", "dbdb import --exact → %d keys", len(restored))
		r.Violate(verdict.WrongResult, history.Backups, summary, contents.Describe(""), imported)
	}
}

// restore imports a backup into the target cluster, and returns all keys that the target then has.
func restore(r *run.Env, target *client.Client, backup []byte) ([]client.Entry, error) {
	err := r.Command(r.Ctx, bytes.NewBuffer(backup), io.Discard, "import", "--http", r.RestoreTarget, "--exact")
	if err != nil {
		return nil, err
	}
	return target.List(r.Ctx, "")
}
