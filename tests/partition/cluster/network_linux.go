package cluster

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"dbdb/tests/partition/history"
	"dbdb/tests/simnet"
)

// This file builds the network of the processes backend, and injects its faults. Each node has a network namespace,
// with a virtual cable to the namespace of the test. The test's namespace routes all packets between nodes, so its one
// firewall controls every link. The clients run in the test's namespace, so their packets are not forwarded, and no
// rule affects them.

// makeNetwork creates the namespaces of size nodes. It must run in the child of RerunInNamespaces.
func makeNetwork(size int) error {
	if err := mountPrivateRun(); err != nil {
		return err
	}
	if err := enableRouting(); err != nil {
		return err
	}
	commands := []string{"ip link set lo up"}
	for node := range size {
		commands = append(commands, connectCommands(node)...)
	}
	for _, command := range commands {
		if err := execute(command, noInput); err != nil {
			return err
		}
	}
	return tryFirewall()
}

// enableRouting makes the kernel forward packets between the devices of the test's namespace.
func enableRouting() error {
	const unusedMode = 0 // The file already exists.
	return os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), unusedMode)
}

// mountPrivateRun gives the test an empty /run of its own, because "ip netns" must write to /run/netns.
// A system may allow a user namespace but no mounts in it, as Ubuntu 24.04 is reported to do. The errors therefore
// suggest sudo.
func mountPrivateRun() error {
	if err := syscall.Mount("", "/", "", syscall.MS_REC|syscall.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("making mounts private: %w; %s", err, sudoAdvice)
	}
	if err := syscall.Mount("none", "/run", "tmpfs", 0, ""); err != nil {
		return fmt.Errorf("mounting /run: %w; %s", err, sudoAdvice)
	}
	return nil
}

// connectCommands returns the commands that create a node's namespace, and connect it to the test's namespace.
func connectCommands(node int) []string {
	namespace := history.NodeName(node)
	device := "to-" + namespace // This is the router's end of the cable. The node's end is eth0.
	routerIP := fmt.Sprintf("10.77.%d.1", node+1)
	return []string{
		"ip netns add " + namespace,
		fmt.Sprintf("ip link add %s type veth peer name eth0 netns %s", device, namespace),
		fmt.Sprintf("ip address add %s/24 dev %s", routerIP, device),
		fmt.Sprintf("ip link set %s up", device),
		fmt.Sprintf("ip -n %s address add %s/24 dev eth0", namespace, nodeIP(node)),
		fmt.Sprintf("ip -n %s link set lo up", namespace),
		fmt.Sprintf("ip -n %s link set eth0 up", namespace),
		// With a default route instead, each DNS lookup would wait for a server that the node cannot reach.
		fmt.Sprintf("ip -n %s route add 10.77.0.0/16 via %s", namespace, routerIP),
	}
}

// tryFirewall sets and clears some rules, to find out before the run whether the kernel can drop and reject packets.
func tryFirewall() error {
	const from, to = 0, 1
	faulty := NewLinks(2)
	faulty[from][to] = Link{Loss: 50, Firewall: simnet.Reject}
	setErr := setRules(faulty)
	clearErr := setRules(NewLinks(2))
	return errors.Join(setErr, clearErr)
}

// resetRules begins each nftables script. It replaces the table by a new table with an empty chain for forwarded
// packets. It adds the table before deleting it, because deleting a missing table is an error.
const resetRules = `add table ip dbdb
delete table ip dbdb
add table ip dbdb
add chain ip dbdb links { type filter hook forward priority 0; }
`

// setRules replaces all firewall rules in one transaction, so that all links change at the same instant.
func setRules(l Links) error {
	// A packet that goes to a listening port belongs to a connection that its sender has dialed.
	dialed := fmt.Sprintf("tcp dport { %d, %d }", raftPort, httpPort)
	script := resetRules
	for from := range l {
		for to, link := range l[from] {
			rule := fmt.Sprintf("add rule ip dbdb links ip saddr %s ip daddr %s ", nodeIP(from), nodeIP(to))
			if link.Loss > 0 {
				// The kernel draws a number from 0 to 99 for each packet.
				script += rule + fmt.Sprintf("numgen random mod 100 <= %d drop\n", link.Loss-1)
			}
			switch link.Firewall {
			case simnet.Drop:
				script += rule + dialed + " drop\n"
			case simnet.Reject:
				script += rule + dialed + " reject with tcp reset\n"
			}
		}
	}
	return execute("nft -f -", script)
}

const noInput = ""

// execute runs a command line, which it splits at spaces. If the command fails, the error includes its output.
func execute(line, stdin string) error {
	words := strings.Fields(line)
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Stdin = strings.NewReader(stdin)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s: %w: %s", line, err, strings.TrimSpace(string(out)))
	}
	return nil
}
