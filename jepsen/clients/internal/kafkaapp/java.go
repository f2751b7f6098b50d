package kafkaapp

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"sync"

	"github.com/weirmq/weir/internal/harness/launch"
)

// Java is a JVM that runs any number of Apache Kafka's clients. Their settings are their properties.
// java/Application.java describes the lines that both sides exchange.
type Java struct {
	commands io.Writer
	exited   chan struct{}

	mu      sync.Mutex
	clients []*javaClient // by id
}

type javaClient struct {
	id       int
	returned chan error
	report   Outcome
	deliver  func(Stored)
}

// StartJava starts a JVM. The class path must have Application, kafka-clients and slf4j-simple.
func StartJava(classPath string, logs io.Writer, debug bool) (*Java, error) {
	const logger = "-Dorg.slf4j.simpleLogger."
	flags := []string{
		"-XX:-UsePerfData", "-cp", classPath, logger + "showDateTime=true", logger + "dateTimeFormat=HH:mm:ss.SSS",
	}
	if debug {
		flags = append(flags, logger+"defaultLogLevel=debug")
	}
	cmd := exec.Command("java", slices.Concat(launch.SmallJVM(), flags, []string{"Application"})...)
	cmd.Stderr = logs
	commands, commandsErr := cmd.StdinPipe()
	events, eventsErr := cmd.StdoutPipe()
	if err := errors.Join(commandsErr, eventsErr); err != nil {
		return nil, err
	}
	if _, err := launch.Start(cmd); err != nil {
		return nil, err
	}
	j := &Java{commands: commands, exited: make(chan struct{})}
	go func() {
		defer close(j.exited)
		for lines := bufio.NewScanner(events); lines.Scan(); {
			if !j.dispatch(lines.Text()) {
				_, _ = fmt.Fprintln(logs, lines.Text()) // the JVM prints its own warnings to standard output
			}
		}
	}()
	return j, nil
}

// dispatch hands an event to its client, and returns false if the line is no event.
func (j *Java) dispatch(line string) bool {
	var (
		event  string
		id     int
		record Stored
		err    error
	)
	fields, reason, failed := strings.Cut(line, "\t")
	if _, err := fmt.Sscan(fields, &event, &id, &record.Partition, &record.Sequence, &record.Offset); err != nil {
		return false
	}
	if failed {
		err = errors.New(reason)
	}
	j.mu.Lock()
	client := j.clients[id]
	j.mu.Unlock()
	switch event {
	case "returned":
		client.returned <- err
	case "outcome":
		client.report(Record{Partition: record.Partition, Sequence: record.Sequence}, err)
	case "delivered":
		client.deliver(record)
	default:
		return false
	}
	return true
}

func (j *Java) call(client *javaClient, verb string, arguments []string) error {
	if _, err := fmt.Fprintf(j.commands, "%s\t%d\t%s\n", verb, client.id, strings.Join(arguments, "\t")); err != nil {
		return err
	}
	select {
	case err := <-client.returned:
		return err
	case <-j.exited:
		return errors.New("the JVM has exited; see its log")
	}
}

func (j *Java) start(client *javaClient, verb, topic string, properties map[string]string) error {
	client.returned = make(chan error, 1)
	j.mu.Lock()
	client.id = len(j.clients)
	j.clients = append(j.clients, client)
	j.mu.Unlock()
	arguments := []string{topic}
	for name, value := range properties {
		arguments = append(arguments, name+"="+value)
	}
	return j.call(client, verb, arguments)
}

// Produce implements Library.
func (j *Java) Produce(c Config, report Outcome) (Send, error) {
	client := &javaClient{report: report}
	if err := j.start(client, "produce", c.Topic, c.producerProperties()); err != nil {
		return nil, err
	}
	return func(records []Record) {
		var arguments []string
		for _, record := range records {
			arguments = append(arguments, fmt.Sprint(record.Partition, record.Sequence, record.Size))
		}
		if err := j.call(client, "send", arguments); err != nil || c.Transactional {
			report.all(records, err)
		}
	}, nil
}

// Consume implements Library.
func (j *Java) Consume(c Config, deliver func(Stored)) error {
	return j.start(&javaClient{deliver: deliver}, "consume", c.Topic, c.consumerProperties())
}
