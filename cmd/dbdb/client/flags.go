package client

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"dbdb/cmd/dbdb/cli"
	"dbdb/kvstore"
	"dbdb/kvstore/cluster"
)

// keyIndex reads the index of a key.
func keyIndex(v string) (*uint64, error) {
	index, err := strconv.ParseUint(v, 10, 64)
	if err != nil || (v[0] == '0' && v != "0") {
		return nil, errors.New("it must be the index of the key, such as 17, or 0")
	}
	return &index, nil
}

// seconds reads a time such as 30s, 5m or 30.
func seconds(v string) (time.Duration, error) {
	if _, err := strconv.Atoi(v); err == nil {
		v += "s"
	}
	d, err := time.ParseDuration(v)
	if err != nil || d < time.Second || d > kvstore.MaxTTL*time.Second || d%time.Second != 0 {
		return 0, errors.New("use whole seconds from 1s to 24h, such as 30s, 5m or 1h")
	}
	return d, nil
}

// specs returns the flags that a command lists in Command.flags. Each flag stores its value in a field of c.
// A flag that means different things to different commands has one entry for each meaning, such as
// "ttl (set)" and "ttl (lock)".
func (c *client) specs(names []string) (specs []cli.Flag) {
	all := c.generalFlags()
	maps.Copy(all, c.lockFlags())
	maps.Copy(all, c.backupFlags())
	for _, name := range names {
		spec, known := all[name]
		if !known {
			panic("flags.go does not define the flag " + name)
		}
		spec.NoEnv = name != "http" // the environment says how to connect, but never changes what a command does
		specs = append(specs, spec)
		if name == "http" {
			specs = append(specs, (*Access)(&c.access).Flags()...)
		}
	}
	return specs
}

func (c *client) generalFlags() map[string]cli.Flag {
	return map[string]cli.Flag{
		"http": {
			Name: "http", Value: "<address>", Set: cli.Parsed(&c.nodes, Addresses),
			Help: "node address (default localhost:8221, env DBDB_HTTP); with a\n" +
				"comma-separated list, requests fail over to the next node",
		},
		"watch": {
			Name: "watch", Set: cli.Boolean(&c.refresh),
			Help: "refresh every second until Ctrl-C",
		},
		"o": {
			Name: "o", Value: "<format>", Set: cli.OneOf(&c.output, "text", "json"),
			Help: "text or json (default text)",
		},
		"o (lines)": {
			Name: "o", Value: "<format>", Set: cli.OneOf(&c.output, "text", "json"),
			Help: "text (a table) or json (one line per key); the default is text on a\nterminal, otherwise json",
		},
		"keys": {
			Name: "keys", Set: cli.Boolean(&c.keysOnly),
			Help: "print only the keys, one per line",
		},
		"prefix": {
			Name: "prefix", Set: cli.Boolean(&c.isPrefix),
			Help: "delete all keys that begin with <key>",
		},
		"ttl (set)": {
			Name: "ttl", Value: "<time>", Set: cli.Parsed(&c.ttl, seconds),
			Help: "expire the key after at least this time, from 1s to 24h, unless it is set\nagain (default: never)",
		},
		"exact (watch)": {
			Name: "exact", Set: cli.Boolean(&c.exact),
			Help: "watch exactly this key, not a prefix",
		},
		"if": {
			Name: "if", Value: "<index>", Set: cli.Parsed(&c.index, keyIndex),
			Help: "compare-and-swap: require this modification index (see list or\n" +
				"get -o json); 0 requires that the key does not exist",
		},
	}
}

func (c *client) lockFlags() map[string]cli.Flag {
	return map[string]cli.Flag{
		"ttl (lock)": {
			Name: "ttl", Value: "<time>", Set: cli.Parsed(&c.ttl, lockSeconds),
			Help: "lease duration (default 10s, minimum 5s): a dead holder's lock expires\n" +
				"after 1 to 1.5 times this; the command is terminated if renewals fail\n" +
				"for half of it",
		},
		"value": {
			Name: "value", Value: "<text>", Set: cli.Text(&c.lockValue),
			Help: "value of the key while the lock is held (default: hostname, process ID\nand a random suffix)",
		},
		"try": {
			Name: "try", Set: cli.Boolean(&c.try),
			Help: "exit with 201 instead of waiting if the lock is held",
		},
		"wait": {
			Name: "wait", Value: "<time>", Set: cli.Parsed(&c.wait, seconds),
			Help: "wait at most this long for the lock, such as 30s, then exit with 201",
		},
	}
}

func (c *client) backupFlags() map[string]cli.Flag {
	return map[string]cli.Flag{
		"to": {
			Name: "to", Value: "<file>", Set: cli.Text(&c.to),
			Help: "write the backup to this file, replacing it atomically; - is stdout",
		},
		"force (export)": {
			Name: "force", Set: cli.Boolean(&c.force),
			Help: "with --to: replace even a newer backup, or one of another cluster or prefix;\n" +
				"with --stale: export even a node that has not applied its log",
		},
		"stale": {
			Name: "stale", Set: cli.Boolean(&c.stale),
			Help: "export this node's copy, which needs no quorum but may lack recent writes",
		},
		"exact (import)": {
			Name: "exact", Set: cli.Boolean(&c.exact),
			Help: "also delete keys that are not in the backup",
		},
		"force (import)": {
			Name: "force", Set: cli.Boolean(&c.force),
			Help: "with --exact: delete even if the backup's keys were edited, or it is stale",
		},
	}
}

// Addresses reads host:port or http://host:port/, or several with commas.
func Addresses(v string) (list []string, err error) {
	for part := range strings.SplitSeq(v, ",") {
		addr := strings.TrimSuffix(strings.TrimPrefix(strings.TrimSpace(part), "http://"), "/")
		if strings.HasPrefix(addr, "https://") {
			return nil, errors.New("write host:port without https://, and use --tls-ca for HTTPS")
		}
		addr = strings.Replace(addr, ".:", ":", 1) // Go does not find localhost. in /etc/hosts
		colon := max(strings.LastIndexByte(addr, ':'), 0)
		if ip, err := netip.ParseAddr(addr[:colon]); err == nil && ip.Is6() {
			return nil, fmt.Errorf("an IPv6 address needs brackets before its port: write [%s]%s", ip, addr[colon:])
		}
		if err := cluster.ValidAddress(addr); err != nil {
			return nil, fmt.Errorf("%w, such as localhost:8221", err)
		}
		list = append(list, addr)
	}
	return list, nil
}
