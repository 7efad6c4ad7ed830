// Package cli parses flags and environment variables, and reports usage errors. Begin with [Parse].
package cli

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"dbdb/cmd/dbdb/internal/redact"
)

// Flag is one flag, which is also an environment variable: --raft-port is
// DBDB_RAFT_PORT.
type Flag struct {
	Name  string
	Value string // the placeholder in the usage text, as <port>; "" for a switch
	Help  string
	NoEnv bool // the flag has no environment variable
	Rare  bool // a command's usage line omits the flag

	// Set checks and stores a value; see [Parsed], [Text], [Boolean] and [Format]. The user reads its error after
	// `invalid value "x" for --name: `, so the error should say what is valid.
	Set func(value string) error
}

func (f Flag) env() string {
	return "DBDB_" + strings.ToUpper(strings.ReplaceAll(f.Name, "-", "_"))
}

// String returns the flag's name with its dashes.
func (f Flag) String() string {
	if len(f.Name) == 1 {
		return "-" + f.Name
	}
	return "--" + f.Name
}

// Usage returns the flag with its placeholder, such as "--raft-port <port>".
func (f Flag) Usage() string { return strings.TrimSpace(f.String() + " " + f.Value) }

// Line formats the flag for a help text: its usage, padded to width, and then its description.
func (f Flag) Line(width int) string {
	help := strings.ReplaceAll(f.Help, "\n", "\n"+strings.Repeat(" ", width+3))
	return fmt.Sprintf("  %-*s %s\n", width, f.Usage(), help)
}

// Words says where a command line may have words, which are its positional arguments.
type Words int

const (
	// AnyWords allows words between flags. Everything after "--" is a word, so a key may begin with a dash.
	AnyWords Words = iota
	// LastWords treats everything after the first word as words too, such as the flags of another program.
	LastWords
	// NoWords allows only flags.
	NoWords
	// KeyAndValue is like AnyWords. But the second word may begin with a dash if it has a newline before any "=", as a
	// PEM file does. A wider rule would take a mistyped flag for the value. A lone dash is a value only after "--",
	// because other programs take it for standard input.
	KeyAndValue
)

// Parse parses a command line. It accepts --name value, --name=value, and --name for a switch, each also with one
// dash. It returns the positional arguments, and the names of the flags that were given.
//
// The standard flag package would stop at the first positional argument, and silently ignore the --join in
// "--bootstrap true --join x".
func Parse(specs []Flag, args []string, takes Words) (words, given []string, err error) {
	count := len(args)
	for len(args) > 0 {
		arg := args[0]
		args = args[1:]
		position := count - len(args) // An error names a stray argument by its position, because it may be a secret.
		if arg == "--" && takes != NoWords {
			return append(words, args...), given, nil
		}
		name, value, hasValue := split(arg)
		mayBeValue := takes == KeyAndValue && len(words) == 1
		if mayBeValue && arg == "-" {
			return nil, nil, errors.New(`to store standard input, omit the value "-"; to store a dash, put -- before it`)
		}
		isText := mayBeValue && strings.Contains(name, "\n")
		if !strings.HasPrefix(arg, "-") || name == "" || unicode.IsDigit(rune(name[0])) || isText { // -5 is a value
			if takes == NoWords {
				return nil, nil, leftover(position, specs, given)
			}
			words = append(words, arg)
			if takes == LastWords {
				return append(words, args...), given, nil
			}
			continue
		}
		spec, known := find(specs, name)
		endsFlags := len(args) > 0 && args[0] == "--" && (takes == AnyWords || takes == KeyAndValue)
		switch {
		case !known && takes == KeyAndValue:
			return nil, nil, fmt.Errorf("%w; if it is a key or a value, put -- before it", unknownFlag(name, position, mayBeValue))
		case !known:
			return nil, nil, unknownFlag(name, position, mayBeValue)
		case slices.Contains(given, spec.Name):
			return nil, nil, fmt.Errorf("%v is given twice", spec)
		case !hasValue && spec.Value == "":
			value = "true"
		case !hasValue && (len(args) == 0 || isFlag(specs, args[0]) || endsFlags):
			return nil, nil, fmt.Errorf("%v needs a value: %v %s", spec, spec, spec.Value)
		case !hasValue:
			value, args = args[0], args[1:]
		}
		if err := spec.Set(value); err != nil {
			return nil, nil, invalidValue(spec.String(), value, err)
		}
		given = append(given, spec.Name)
	}
	return words, given, nil
}

// invalidValue returns the error for a value that the named flag or variable has rejected.
func invalidValue(name, value string, err error) error {
	if secret, ok := errors.AsType[*redact.Error](err); ok {
		value = secret.Shown
	}
	return fmt.Errorf("invalid value %q for %s: %v", value, name, err)
}

// split returns the parts of -name, --name, -name=value or --name=value.
func split(arg string) (name, value string, hasValue bool) {
	return strings.Cut(strings.TrimPrefix(strings.TrimPrefix(arg, "-"), "-"), "=")
}

// isFlag reports whether arg is one of the flags. Parse must not take it for the value of the previous flag.
// Otherwise "--data-dir $UNSET --token-file=tokens" would start a node without authentication.
func isFlag(specs []Flag, arg string) bool {
	name, _, _ := split(arg)
	_, known := find(specs, name)
	return strings.HasPrefix(arg, "-") && known
}

func find(specs []Flag, name string) (spec Flag, known bool) {
	if name == "h" {
		name = "help"
	}
	at := slices.IndexFunc(specs, func(s Flag) bool { return s.Name == name })
	if at < 0 {
		return Flag{}, false
	}
	return specs[at], true
}

// flagName matches every flag's name, also if it is written with underscores. No token has this form, because a token without a digit
// is longer.
var flagName = regexp.MustCompile(`^[a-z_-]{1,20}$`)

// unknownFlag returns the error for an argument that begins with a dash. A secret may begin with a dash too, so the
// error repeats only a name that can be neither a token nor the value of a key.
func unknownFlag(name string, position int, mayBeValue bool) error {
	if mayBeValue || !flagName.MatchString(name) {
		return fmt.Errorf("unknown flag at position %d", position)
	}
	return fmt.Errorf("unknown flag %v", Flag{Name: name})
}

// leftover returns the error for an unexpected positional argument. After a switch, the argument was probably meant
// as the switch's value.
func leftover(position int, specs []Flag, given []string) error {
	if len(given) > 0 {
		if last, _ := find(specs, given[len(given)-1]); last.Value == "" {
			return fmt.Errorf("unexpected argument at position %d (write %v, or %v=true)", position, last, last)
		}
	}
	return fmt.Errorf("unexpected argument at position %d", position)
}

// ParseEnv reads the flags that are not on the command line from the environment. An empty
// variable counts as not set, because Compose files cannot leave one out.
func ParseEnv(specs []Flag, given []string, env Environment) error {
	for _, spec := range specs {
		value := env.Get(spec.env())
		if spec.NoEnv || slices.Contains(given, spec.Name) {
			continue
		}
		if value == "" {
			if name, found := env.misspelling(spec.env()); found {
				return fmt.Errorf("%s is set, but the variable for %v is %s: rename it, or unset it", name, spec, spec.env())
			}
			continue
		}
		if err := spec.Set(value); err != nil {
			return invalidValue(spec.env(), value, err)
		}
	}
	return nil
}

// Streams holds standard input, standard output and standard error.
type Streams struct {
	In       io.Reader
	Out, Err io.Writer
}

// Environment has the variables that begin with DBDB_.
type Environment map[string]string

// NewEnvironment selects the DBDB_ variables from env, which has the format of os.Environ.
func NewEnvironment(env []string) Environment {
	e := Environment{}
	for _, line := range env {
		if name, value, ok := strings.Cut(line, "="); ok && strings.HasPrefix(name, "DBDB_") {
			e[name] = value
		}
	}
	return e
}

// ofService reports whether Kubernetes set a variable, and not the operator. It tells all containers about a
// Service dbdb-http as DBDB_HTTP_PORT=tcp://10.96.0.7:8221, DBDB_HTTP_SERVICE_HOST=10.96.0.7, and so on.
func (e Environment) ofService(name string) bool {
	return strings.Contains(name, "_SERVICE_") || strings.Contains(name, "_PORT_") ||
		(strings.HasSuffix(name, "_PORT") && strings.Contains(e[name], "://"))
}

// Get returns the value of a variable, or "" if it is unset or Kubernetes set it for a Service.
func (e Environment) Get(name string) string {
	if e.ofService(name) {
		return ""
	}
	return e[name]
}

// misspelling finds a variable that is set, and differs from name only in its underscores. Ignoring DBDB_DATADIR would
// put the data elsewhere, and ignoring DBDB_TOKENFILE would admit every local user.
func (e Environment) misspelling(name string) (other string, found bool) {
	letters := func(name string) string { return strings.ReplaceAll(name, "_", "") }
	for other := range e {
		if e.Get(other) != "" && letters(other) == letters(name) {
			return other, true
		}
	}
	return "", false
}

// OfServices lists, as NAME=value, the variables of flags that Kubernetes has set for a Service.
func (e Environment) OfServices(specs []Flag) (names []string) {
	for _, spec := range specs {
		if name := spec.env(); e.ofService(name) {
			names = append(names, name+"="+e[name])
		}
	}
	return names
}

// Unknown lists the variables that belong to no flag, which are often typos.
func (e Environment) Unknown(specs []Flag) []string {
	unknown := maps.Clone(e)
	maps.DeleteFunc(unknown, func(name, _ string) bool { return e.ofService(name) })
	for _, spec := range specs {
		if !spec.NoEnv {
			delete(unknown, spec.env())
		}
	}
	return slices.Sorted(maps.Keys(unknown))
}

// Help returns the --help flag.
func Help(help *bool) Flag {
	return Flag{Name: "help", NoEnv: true, Help: "print this help", Set: Boolean(help)}
}

// Parsed returns a Set function that parses a value and stores the result.
func Parsed[T any](to *T, parse func(value string) (T, error)) func(string) error {
	return func(v string) error {
		parsed, err := parse(v)
		if err == nil {
			*to = parsed
		}
		return err
	}
}

// Text returns a Set function that accepts any non-empty string.
func Text(to *string) func(string) error {
	return func(v string) error {
		*to = v
		if v == "" {
			return errors.New("it is empty")
		}
		return nil
	}
}

// Boolean returns the Set function of a switch, which accepts true or false.
func Boolean(to *bool) func(string) error {
	return func(v string) (err error) {
		*to, err = strconv.ParseBool(v)
		if err != nil {
			return errors.New("it must be true or false")
		}
		return nil
	}
}

// Format returns a Set function that accepts text or json.
func Format(to *string) func(string) error {
	return func(v string) error {
		*to = v
		if v != "text" && v != "json" {
			return errors.New("use text or json")
		}
		return nil
	}
}
