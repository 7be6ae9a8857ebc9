package main

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/serf/serf"
)

// drainTime is much longer than the library needs for the few thousand events in its channels.
const drainTime = time.Second

// writeBuffer is the size of the library's buffer for its file, in bytes.
const writeBuffer = 4096

// measure prints measurements as lines of a name and a number. Each process makes one measurement:
//
//	judge measure replay FILE TIMES    mean time to open and read FILE, and the peak memory of the process
//	judge measure rejoin FILE          the peak memory of a process that opens FILE and lists its nodes, as an agent does
//	judge measure burst EVENTS FILE    records the lines of EVENTS as events without a pause
//	judge measure joins EVENTS FILE    records the joins of EVENTS, 1,000 in each event, until all are synced
//	judge measure paced MS FILE        records a join each MS milliseconds until its input ends; the name has the time
func measure(arguments []string) error {
	switch {
	case len(arguments) == 3 && arguments[0] == "replay":
		times, err := strconv.Atoi(arguments[2])
		if err != nil {
			return err
		}
		return measureReplay(arguments[1], times)
	case len(arguments) == 2 && arguments[0] == "rejoin":
		return measureRejoin(arguments[1])
	case len(arguments) == 3 && arguments[0] == "burst":
		return measureBurst(arguments[1], arguments[2])
	case len(arguments) == 3 && arguments[0] == "joins":
		return measureJoins(arguments[1], arguments[2])
	case len(arguments) == 3 && arguments[0] == "paced":
		pause, err := strconv.Atoi(arguments[1])
		if err != nil {
			return err
		}
		return recordPaced(time.Duration(pause)*time.Millisecond, arguments[2])
	}
	return errors.New("usage: judge measure replay FILE TIMES, or judge measure rejoin FILE, or judge measure burst|joins EVENTS FILE, or judge measure paced MS FILE")
}

func measureReplay(path string, times int) error {
	var took time.Duration
	for i := 0; i < times; i++ {
		shutdown := make(chan struct{})
		start := time.Now()
		_, _, err := open(path, shutdown)
		took += time.Since(start)
		if err != nil {
			return err
		}
		close(shutdown)
	}
	peak, err := peakBytes()
	if err != nil {
		return err
	}
	fmt.Printf("seconds %.9f\npeak_bytes %d\n", took.Seconds()/float64(times), peak)
	return nil
}

func measureRejoin(path string) error {
	_, snapshotter, err := open(path, make(chan struct{}))
	if err != nil {
		return err
	}
	nodes := snapshotter.AliveNodes()
	peak, err := peakBytes()
	if err != nil {
		return err
	}
	fmt.Printf("nodes %d\npeak_bytes %d\n", len(nodes), peak)
	return nil
}

func measureBurst(source, path string) error {
	events, err := readEvents(source)
	if err != nil {
		return err
	}
	shutdown := make(chan struct{})
	in, snapshotter, err := open(path, shutdown)
	if err != nil {
		return err
	}
	start := time.Now()
	for _, event := range events {
		in <- event
	}
	took := time.Since(start)
	// An agent keeps running, so events that are still queued are not lost.
	time.Sleep(drainTime)
	close(shutdown)
	snapshotter.Wait()
	fmt.Printf("seconds %.9f\nevents %d\n", took.Seconds(), len(events))
	return nil
}

func measureJoins(source, path string) error {
	single, err := readEvents(source)
	if err != nil {
		return err
	}
	var events []serf.MemberEvent
	for i, event := range single {
		if i%1000 == 0 {
			events = append(events, serf.MemberEvent{Type: serf.EventMemberJoin})
		}
		last := &events[len(events)-1]
		last.Members = append(last.Members, event.(serf.MemberEvent).Members...)
	}
	lines, err := os.Stat(source)
	if err != nil {
		return err
	}
	shutdown := make(chan struct{})
	in, snapshotter, err := open(path, shutdown)
	if err != nil {
		return err
	}
	start := time.Now()
	for _, event := range events {
		in <- event
	}
	// A shutdown drops the events that take longer than 250 ms, so it begins when all but the write buffer is in the file.
	for size := int64(0); size < lines.Size()-writeBuffer; {
		time.Sleep(time.Millisecond)
		written, err := os.Stat(path)
		if err != nil {
			return err
		}
		if time.Since(start) > time.Minute {
			return errors.New("the joins do not reach the file")
		}
		size = written.Size()
	}
	close(shutdown)
	snapshotter.Wait()
	took := time.Since(start)
	file, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	fmt.Printf("seconds %.9f\nkept %d\n", took.Seconds(), bytes.Count(file, []byte("alive: ")))
	return nil
}

// recordPaced names each node after the Unix time of its join, in nanoseconds, for a process that watches the file.
func recordPaced(pause time.Duration, path string) error {
	in, _, err := open(path, make(chan struct{}))
	if err != nil {
		return err
	}
	go func() {
		for {
			time.Sleep(pause)
			member := serf.Member{Addr: net.IPv4(10, 0, 0, 1), Port: 7946}
			member.Name = strconv.FormatInt(time.Now().UnixNano(), 10)
			in <- serf.MemberEvent{Type: serf.EventMemberJoin, Members: []serf.Member{member}}
		}
	}()
	_, err = io.Copy(io.Discard, os.Stdin)
	return err
}

// open starts the library like an agent, but without compaction, which is not measured here.
func open(path string, shutdown chan struct{}) (chan<- serf.Event, *serf.Snapshotter, error) {
	clock := new(serf.LamportClock)
	clock.Increment()
	return serf.NewSnapshotter(path, never, false, log.New(io.Discard, "", 0), clock, nil, shutdown)
}

// readEvents converts each line to a join or leave event.
func readEvents(path string) ([]serf.Event, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	var events []serf.Event
	lines := bufio.NewScanner(file)
	for lines.Scan() {
		words := strings.Split(lines.Text(), " ")
		event := serf.MemberEvent{Type: serf.EventMemberLeave, Members: []serf.Member{{Name: words[1]}}}
		if words[0] == "alive:" {
			host, port, err := net.SplitHostPort(words[2])
			if err != nil {
				return nil, err
			}
			number, err := strconv.ParseUint(port, 10, 16)
			if err != nil {
				return nil, err
			}
			event.Type = serf.EventMemberJoin
			event.Members[0].Addr = net.ParseIP(host)
			event.Members[0].Port = uint16(number)
		}
		events = append(events, event)
	}
	return events, lines.Err()
}

// peakBytes returns the peak memory of this process.
func peakBytes() (uint64, error) {
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		return 0, err
	}
	for _, line := range strings.Split(string(status), "\n") {
		if words := strings.Fields(line); len(words) == 3 && words[0] == "VmHWM:" {
			kib, err := strconv.ParseUint(words[1], 10, 64)
			return kib * 1024, err
		}
	}
	return 0, errors.New("/proc/self/status has no VmHWM")
}
