package workload

// This file checks backups: an export is a consistent state that has all earlier writes, and an import restores it.
//
// The workload runs dbdb export at one node after another, and records each backup as a scan, which package model
// judges. It then runs dbdb import --exact against a second cluster, which must end up with the backup's permanent
// keys and their values, and no others.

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

// allKeys is the prefix that every key has.
const allKeys = ""

// restoreBackups exports and restores backups until the faults end.
func restoreBackups(env *run.Env) {
	target := env.NewRestoreClient()
	defer target.Close()
	env.Await("the other cluster starts", func() bool {
		_, err := target.List(env.Ctx, allKeys)
		return err == nil
	})
	for node := 0; env.Running(); node = (node + 1) % env.Size {
		env.Think(150 * time.Millisecond)
		backup, contents, err := export(env, node)
		if err != nil {
			continue // A fault may keep the node from serving the export.
		}
		env.Recorded.AddView(contents)
		checkRestore(env, target, backup, contents)
	}
}

// export runs dbdb export at a node. It returns the command's output, and the same contents as a read for the model.
func export(env *run.Env, node int) (backup []byte, contents *model.Read, err error) {
	op := history.Op{Client: "backup at " + history.NodeName(node), Text: "dbdb export", Call: env.Now()}
	var output bytes.Buffer
	// The timeout only keeps a faulty node from holding the workload up. An export that times out is skipped.
	const exportSteps = 2 // A slow cluster gets extra time for so many round trips, each with an fsync.
	ctx, cancel := context.WithTimeout(env.Ctx, time.Second+env.World.TimeForSteps(exportSteps))
	var noInput io.Reader
	err = env.Command(ctx, noInput, &output, "export", "--http", env.NodeAddr(node), appPrefix)
	cancel()
	if err != nil {
		return nil, nil, err
	}
	op.Return = env.Now()
	op.Outcome = history.Succeeded

	// A backup has the format of a scan.
	backup = output.Bytes()
	contents = &model.Read{Op: op, Guarantee: history.Backups, Query: &model.Query{Prefix: appPrefix}}
	lines := json.NewDecoder(bytes.NewReader(backup))
	readBatch(env, lines, contents) // This fills in the entries and the log index of contents.
	return backup, contents, nil
}

// checkRestore restores a backup, and requires the target cluster to have exactly the backup's permanent keys.
func checkRestore(env *run.Env, target *client.Client, backup []byte, contents *model.Read) {
	restored, err := restore(env, target, backup)
	if errors.Is(err, client.ErrOutcomeUnknown) && env.World.HasSlowestDisks() {
		return // A write may time out on such disks, and import does not retry a deletion.
	}
	permanent := slices.DeleteFunc(slices.Clone(contents.Entries), func(e model.Entry) bool { return e.TTL != 0 })
	isEqual := func(saved model.Entry, found client.Entry) bool {
		return saved.Key == found.Key && saved.Value == model.Abbreviate(found.Value)
	}
	env.Checked(history.Backups, 1)
	switch {
	case env.Ctx.Err() != nil: // The run was aborted, which may have interrupted the import.
	case err != nil:
		summary := fmt.Sprint("a backup could not be restored: ", err)
		env.Violate(verdict.NoProgress, history.Backups, summary, contents.Describe(""))
	case !slices.EqualFunc(permanent, restored, isEqual):
		summary := "a restored cluster differs from its backup"
		imported := env.Event("restore", "dbdb import --exact → %d keys", len(restored))
		env.Violate(verdict.WrongResult, history.Backups, summary, contents.Describe(""), imported)
	}
}

// restore imports a backup into the target cluster, and returns all keys that the target then has.
func restore(env *run.Env, target *client.Client, backup []byte) ([]client.Entry, error) {
	err := env.Command(env.Ctx, bytes.NewBuffer(backup), io.Discard, "import", "--http", env.RestoreTarget, "--exact")
	if err != nil {
		return nil, err
	}
	return target.List(env.Ctx, allKeys)
}
