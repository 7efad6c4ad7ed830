package play

// This file parses the links that the commands "cut" and "reconnect" name. Like all methods of words
// (parse.go), its method removes the words that it understands, and calls misuse to reject the command.

// link carries messages in one direction, from one server to another. Both fields are server numbers.
type link struct{ from, to int }

// links parses one of three forms:
//
//	n1->n2          only the link from n1 to n2
//	n1 n2 | n3 n4   the links between the two groups, in both directions
//	n1 n2 n3        short for "n1 | n2 n3"
func (w *words) links() []link {
	sender, receiver, isOneWay := w.arrow()
	if isOneWay {
		return []link{newLink(w.serverNumber(sender), w.serverNumber(receiver))}
	}
	left := w.servers()
	hasBar := w.flag("|")
	if hasBar {
		right := w.servers()
		return linksBetween(left, right)
	}
	if len(left) == 1 {
		misuse("a link needs a second server")
	}
	return linksBetween(left[:1], left[1:])
}

// linksBetween returns the links from each server of one group to each server of the other group, and back.
func linksBetween(left, right []int) []link {
	var all []link
	for _, a := range left {
		for _, b := range right {
			all = append(all, newLink(a, b), newLink(b, a))
		}
	}
	return all
}

func newLink(from, to int) link {
	if from == to {
		misuse("n%d has no link to itself", from)
	}
	return link{from: from, to: to}
}
