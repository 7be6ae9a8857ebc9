// The judge shows how the real Serf library reads a snapshot file and what it writes.
//
// It is built with Debian's packages golang-go and golang-github-hashicorp-serf-dev, and prints JSON lines:
//
//	judge replay [--rejoin-after-leave=BOOL] FILE    prints one answer as described in ../README.md
//	judge serve DIRECTORY                            answers each request on stdin, until its end
//	judge measure …                                  measures time and memory, see measure.go
//
// Names and addresses are encoded as hexadecimal digits, because they are bytes and not text.
package main

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"math"
	"net"
	"os"
	"path/filepath"
	"sort"
	"strings"
	"sync"

	"github.com/hashicorp/serf/serf"
)

// never is a compaction size that no file reaches, because a replay must not change the file.
const never = math.MaxInt32

// excerpt is the maximum length of a reported warning. The library quotes the whole line.
const excerpt = 200

// request asks for a replay of File or, if Record is set, for a recording.
type request struct {
	ID     uint64     `json:"id"`
	File   string     `json:"file"`
	Rejoin bool       `json:"rejoin_after_leave"`
	Record *recording `json:"record"`
}

// recording describes a run of the snapshotter: it opens the file, handles the events and shuts down.
type recording struct {
	Path           string  `json:"path"`
	MinCompactSize int     `json:"min_compact_size"`
	Events         []event `json:"events"`
}

// event is an event for the snapshotter; its kind is join, leave, failed, user, query, clock or depart.
type event struct {
	Kind string `json:"kind"`
	Name string `json:"name"`
	IP   string `json:"ip"`
	Port uint16 `json:"port"`
	Time uint64 `json:"time"`
}

// answer is the state of the library after its shutdown.
type answer struct {
	ID         uint64      `json:"id"`
	Alive      [][2]string `json:"alive"`
	Clock      uint64      `json:"clock"`
	EventClock uint64      `json:"event_clock"`
	QueryClock uint64      `json:"query_clock"`
	Warnings   []string    `json:"warnings"`
	Errors     []string    `json:"errors"`
	Compacted  bool        `json:"compacted"`
	Library    string      `json:"failure,omitempty"`
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "judge:", err)
		os.Exit(2)
	}
}

func run(arguments []string) error {
	switch {
	case len(arguments) == 2 && arguments[0] == "serve":
		return serve(arguments[1], os.Stdin, os.Stdout)
	case len(arguments) >= 2 && arguments[0] == "replay":
		return replayOnce(arguments[1:])
	case len(arguments) >= 1 && arguments[0] == "measure":
		return measure(arguments[1:])
	}
	return errors.New("usage: judge replay [--rejoin-after-leave=BOOL] FILE, judge serve DIRECTORY, or judge measure …")
}

// replayOnce prints an answer for the conformance suite.
func replayOnce(arguments []string) error {
	rejoin := false
	switch arguments[0] {
	case "--rejoin-after-leave=true":
		rejoin, arguments = true, arguments[1:]
	case "--rejoin-after-leave=false":
		arguments = arguments[1:]
	}
	if len(arguments) != 1 {
		return errors.New("replay takes one file")
	}
	file, err := os.ReadFile(arguments[0])
	if err != nil {
		return err
	}
	// Replays a copy, because the library opens the file for writing.
	directory, err := os.MkdirTemp("", "judge-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(directory)
	found, err := replay(filepath.Join(directory, "replayed"), file, rejoin)
	if err != nil {
		return err
	}
	type node struct {
		Name string `json:"name_hex"`
		Addr string `json:"addr_hex"`
	}
	nodes := []node{}
	for _, pair := range found.Alive {
		nodes = append(nodes, node{pair[0], pair[1]})
	}
	return json.NewEncoder(os.Stdout).Encode(map[string]interface{}{
		"alive":       nodes,
		"clock":       found.Clock,
		"event_clock": found.EventClock,
		"query_clock": found.QueryClock,
		"warnings":    len(found.Warnings),
	})
}

// serve answers requests in order. It stops at a request that is not valid JSON.
func serve(directory string, in io.Reader, out io.Writer) error {
	requests := bufio.NewReaderSize(in, 1<<20)
	buffered := bufio.NewWriterSize(out, 1<<16)
	answers := json.NewEncoder(buffered)
	path := filepath.Join(directory, "replayed")
	for {
		line, err := requests.ReadBytes('\n')
		if err == io.EOF {
			return buffered.Flush()
		} else if err != nil {
			return err
		}
		var asked request
		if err := json.Unmarshal(line, &asked); err != nil {
			return err
		}
		found, err := judge(&asked, path)
		if err != nil {
			found = &answer{Library: err.Error()}
		}
		found.ID = asked.ID
		if err := answers.Encode(found); err != nil {
			return err
		}
		// Flushes unless another request is waiting: the client may need this answer before it sends more.
		waiting, _ := requests.Peek(requests.Buffered())
		if bytes.IndexByte(waiting, '\n') < 0 {
			if err := buffered.Flush(); err != nil {
				return err
			}
		}
	}
}

func judge(asked *request, path string) (*answer, error) {
	if asked.Record != nil {
		return record(asked.Record, asked.Rejoin)
	}
	file, err := hex.DecodeString(asked.File)
	if err != nil {
		return nil, err
	}
	return replay(path, file, asked.Rejoin)
}

// replay writes the bytes to a file and lets the library read it.
func replay(path string, file []byte, rejoin bool) (*answer, error) {
	if err := os.WriteFile(path, file, 0o644); err != nil {
		return nil, err
	}
	run, err := start(path, rejoin, never)
	if err != nil {
		return nil, err
	}
	found := run.stop()
	left, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if left.Size() != int64(len(file)) {
		return nil, fmt.Errorf("the replay changed the file from %d to %d bytes", len(file), left.Size())
	}
	return found, nil
}

// record runs the snapshotter on a new or existing file.
func record(asked *recording, rejoin bool) (*answer, error) {
	run, err := start(asked.Path, rejoin, asked.MinCompactSize)
	if err != nil {
		return nil, err
	}
	before, err := os.Stat(asked.Path)
	if err != nil {
		return nil, err
	}
	// Like an agent, continues from the recovered time.
	run.clock.Witness(run.snapshotter.LastClock())
	for _, next := range asked.Events {
		if err := run.handle(next); err != nil {
			run.stop()
			return nil, err
		}
	}
	found := run.stop()
	after, err := os.Stat(asked.Path)
	if err != nil {
		return nil, err
	}
	found.Compacted = !os.SameFile(before, after)
	return found, nil
}

// session is a running snapshotter.
type session struct {
	snapshotter *serf.Snapshotter
	clock       *serf.LamportClock
	events      chan<- serf.Event
	shutdown    chan struct{}
	log         *journal
	left        bool
}

func start(path string, rejoin bool, minCompactSize int) (*session, error) {
	started := &session{
		clock:    new(serf.LamportClock),
		shutdown: make(chan struct{}),
		log:      &journal{reached: make(chan struct{}, 1)},
	}
	// An agent does the same: the recorded time is the clock minus one, which must not wrap.
	started.clock.Increment()
	logger := log.New(started.log, "", 0)
	var err error
	started.events, started.snapshotter, err = serf.NewSnapshotter(
		path, minCompactSize, rejoin, logger, started.clock, nil, started.shutdown)
	return started, err
}

// handle sends an event to the library and waits until the library has processed it.
func (s *session) handle(next event) error {
	name, err := hex.DecodeString(next.Name)
	if err != nil {
		return err
	}
	member := serf.Member{Name: string(name), Addr: net.ParseIP(next.IP), Port: next.Port}
	members := []serf.Member{member}
	switch next.Kind {
	case "join":
		s.events <- serf.MemberEvent{Type: serf.EventMemberJoin, Members: members}
	case "leave":
		s.events <- serf.MemberEvent{Type: serf.EventMemberLeave, Members: members}
	case "failed":
		s.events <- serf.MemberEvent{Type: serf.EventMemberFailed, Members: members}
	case "user":
		s.events <- serf.UserEvent{LTime: serf.LamportTime(next.Time)}
	case "query":
		s.events <- &serf.Query{LTime: serf.LamportTime(next.Time)}
	case "clock":
		s.clock.Witness(serf.LamportTime(next.Time))
		return nil
	case "depart":
		s.snapshotter.Leave()
		s.left = true
		return nil
	default:
		return fmt.Errorf("unknown event %q", next.Kind)
	}
	if !s.left {
		// The library logs an error for an unknown event. Nothing else shows that it has processed the events before.
		s.events <- mark{}
		<-s.log.reached
	}
	return nil
}

// stop shuts the library down, waits until it has closed its file, and returns its state.
func (s *session) stop() *answer {
	close(s.shutdown)
	s.snapshotter.Wait()
	found := &answer{
		Alive:      [][2]string{},
		Clock:      uint64(s.snapshotter.LastClock()),
		EventClock: uint64(s.snapshotter.LastEventClock()),
		QueryClock: uint64(s.snapshotter.LastQueryClock()),
	}
	for _, node := range s.snapshotter.AliveNodes() {
		pair := [2]string{hex.EncodeToString([]byte(node.Name)), hex.EncodeToString([]byte(node.Addr))}
		found.Alive = append(found.Alive, pair)
	}
	sort.Slice(found.Alive, func(i, j int) bool { return found.Alive[i][0] < found.Alive[j][0] })
	found.Warnings, found.Errors = s.log.messages()
	return found
}

// mark is an event of a type that is unknown to the library.
type mark struct{}

func (mark) EventType() serf.EventType { return serf.EventUser }
func (mark) String() string            { return "mark" }

// journal collects the log messages of the library, which writes each with one call.
type journal struct {
	mutex    sync.Mutex
	warnings []string
	errors   []string
	reached  chan struct{}
}

func (j *journal) Write(message []byte) (int, error) {
	j.mutex.Lock()
	defer j.mutex.Unlock()
	text := string(message)
	switch {
	case strings.HasPrefix(text, "[WARN]"):
		j.warnings = append(j.warnings, short(text))
	case strings.HasPrefix(text, "[ERR] serf: Unknown event"):
		j.reached <- struct{}{}
	case strings.HasPrefix(text, "[ERR]"):
		j.errors = append(j.errors, short(text))
	}
	return len(message), nil
}

func (j *journal) messages() (warnings, errors []string) {
	j.mutex.Lock()
	defer j.mutex.Unlock()
	return append([]string{}, j.warnings...), append([]string{}, j.errors...)
}

func short(text string) string {
	text = strings.TrimRight(text, "\n")
	if len(text) > excerpt {
		text = text[:excerpt]
	}
	return text
}
