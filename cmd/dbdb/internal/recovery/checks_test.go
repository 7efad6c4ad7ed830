package recovery

import (
	"encoding/json"
	"net"
	"net/http"
	"testing"
	"testing/synctest"

	"dbdb/cmd/dbdb/internal/httpclient"
	"dbdb/kvstore/api"
	"dbdb/raft"
	"dbdb/tests/simnet"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// node1 is to be recovered, node2 is down, and node3 runs. If node3 is a voter, restarting node1 would
// restore the quorum. A stub plays node3, because a real learner would be promoted at once.
func TestOnlyRunningVotersPreventRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := simnet.New(1)
		defer network.Close()
		process := network.Start(simnet.Host(1))
		address := func(port string) string { return net.JoinHostPort(simnet.Host(1).String(), port) }
		l, err := process.Listen(address("3"))
		require.NoError(t, err)
		go http.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_ = json.NewEncoder(w).Encode(api.StatusReply{ID: "node3.c", Name: "node3", Cluster: "3f2a"})
		}))
		peers := httpclient.Client{}.WithDial(process.Dial)
		checkWithNode3As := func(role raft.Role) error {
			self := raft.Member{ID: "node1.a", Role: raft.Voter, HTTPAddr: address("1")}
			r := recovery{Config: Config{Client: peers}, cluster: "3f2a", self: self}
			r.before.Members = []raft.Member{
				self,
				{ID: "node2.b", Role: raft.Voter, HTTPAddr: address("2")},
				{ID: "node3.c", Role: role, HTTPAddr: address("3")},
			}
			return r.checkQuorumLost(t.Context())
		}

		learnerErr := checkWithNode3As(raft.Learner)
		voterErr := checkWithNode3As(raft.Voter)

		assert.NoError(t, learnerErr)
		assert.ErrorContains(t, voterErr, "with node3 running, 2 of 3 voters would be up")
	})
}

func TestSuggestedCommandAdvertisesOnlyAUsableHost(t *testing.T) {
	for host, want := range map[string]string{
		"localhost": "",
		"host1":     " --bind 0.0.0.0 --advertise-host host1",
		"0.0.0.0":   " --bind 0.0.0.0",
		"::":        " --bind 0.0.0.0",
	} {
		r := recovery{Config: Config{DataDir: "data"}}
		r.self = raft.Member{ID: "n1.a", RaftAddr: net.JoinHostPort(host, "2221"), HTTPAddr: net.JoinHostPort(host, "8221")}

		command := r.startCommand()

		assert.Equal(t, "dbdb --node-id n1 --raft-port 2221 --http-port 8221 --data-dir data"+want, command)
	}
}
