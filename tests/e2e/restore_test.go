package e2e

import (
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
)

// This file follows backup.md.

const backupPage = "../../cmd/dbdb/docs/backup.md"

// newBackedUpNode returns a reader who has made the page's backup. A cluster of one node is enough for most restores.
func newBackedUpNode(t *testing.T) (*reader, *server) {
	r := newReader(t)
	node1 := r.startNode(quickNode1)
	r.run("dbdb set user/1 Ada; dbdb set user/2 Grace")
	r.follow(shellExamples(t, backupPage, "Back up")...)
	return r, node1
}

func TestRestoreOfDeletedKeysKeepsLaterWrites(t *testing.T) {
	t.Parallel()
	r, node1 := newBackedUpNode(t)
	r.run("dbdb del user/2; dbdb set user/1 Lovelace; dbdb set user/3 Edsger")

	r.follow(shellExamples(t, backupPage, "Restore deleted keys").upTo(t, "dbdb import")...)

	assert.Equal(t, "user/1=Lovelace user/2=Grace user/3=Edsger", r.keys(node1))
}

// The other key's value looks like the lines that grep selects.
func TestRestoreOfOnePrefixLeavesOtherKeysDeleted(t *testing.T) {
	t.Parallel()
	testkit.NeedsProgram(t, "jq")
	r, node1 := newBackedUpNode(t)
	r.run(`dbdb set other '{"key":"user/9","since":1}'; dbdb export --to all.jsonl; dbdb del other; dbdb del user/2`)

	r.follow(shellExamples(t, backupPage, "Restore deleted keys").after(t, "dbdb import")...)

	assert.Equal(t, "user/1=Ada user/2=Grace", r.keys(node1))
}

func TestRestoreOfChangedKeysKeepsNewKeys(t *testing.T) {
	t.Parallel()
	r, node1 := newBackedUpNode(t)
	r.run("dbdb set user/1 Lovelace; dbdb set user/3 Edsger")

	r.follow(shellExamples(t, backupPage, "Restore chosen keys")...)

	assert.Equal(t, "user/1=Ada user/2=Grace user/3=Edsger", r.keys(node1))
}

func TestCutBackupIsRefusedAndAnEditedOneIsImported(t *testing.T) {
	t.Parallel()
	testkit.NeedsProgram(t, "jq")
	r, node1 := newBackedUpNode(t)
	r.run("dbdb del --prefix user/")
	steps := shellExamples(t, backupPage, "Damaged and edited backups")

	r.follow(steps.upTo(t, "dbdb import")...)
	assert.Empty(t, r.keys(node1))

	r.follow(steps.after(t, "dbdb import")...)
	assert.Equal(t, "user/1=Augusta user/2=Grace", r.keys(node1))
}

func TestCopyToAnotherPrefixIsExact(t *testing.T) {
	t.Parallel()
	r := newReader(t)
	node1 := r.startNode(quickNode1)
	r.run("dbdb set prod/mode fast; dbdb set staging/mode slow; dbdb set staging/old 1")

	r.run(scripts(t, backupPage, "Copy keys")[0])

	assert.Equal(t, "prod/mode=fast staging/mode=fast", r.keys(node1))
}

func TestRestoreNeverShowsRunningClientsAnEmptyStore(t *testing.T) {
	t.Parallel()
	o := newOperator(t)
	app := startApplication(t, []*server{o.node1, o.node2, o.node3})
	o.run("dbdb export --to all.jsonl")

	o.restoreBackup()

	app.awaitRecovery()
}
