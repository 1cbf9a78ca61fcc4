// Compares concordkv-check with Porcupine, a linearizability checker for Go, on
// random histories of registers and counters.
//
//	porcupine CONCORDKV-CHECK [HISTORIES [SEED]]
//	porcupine CONCORDKV-CHECK FILE.jsonl      a history of concordkv-bench instead
//
// Clients run against a simulated store. In most histories the store has a
// defect: it loses a write, applies an increment twice, or answers a read from an
// old state. Both checkers must always agree, correct histories must pass, and
// enough of the others must fail.
package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"math/rand"
	"os"
	"os/exec"
	"sort"
	"strconv"
	"strings"

	"github.com/anishathalye/porcupine"
)

// An operation as in bench/check/history.h.
type operation struct {
	Client   int     `json:"client"`
	Op       string  `json:"op"`
	Key      string  `json:"key"`
	Value    *string `json:"value,omitempty"`
	Expected *string `json:"expected,omitempty"`
	Start    int64   `json:"start"`
	End      int64   `json:"end"`
	Outcome  string  `json:"outcome"`
	Result   any     `json:"result"`

	at int64 // when the store executes it; 0: never
}

const absent = ""

func text(state string) any {
	if state == absent {
		return nil
	}
	return state
}

// apply returns the state after an operation, and its result.
func apply(state string, op *operation) (string, any) {
	switch op.Op {
	case "set":
		return *op.Value, nil
	case "del":
		return absent, state != absent
	case "cas":
		if state != *op.Expected {
			return state, false
		}
		return *op.Value, true
	case "incr":
		n, _ := strconv.Atoi(state)
		return strconv.Itoa(n + 1), n + 1
	}
	return state, text(state)
}

var model = porcupine.Model{
	Init: func() any { return absent },
	Step: func(state, input, output any) (bool, any) {
		op := input.(*operation)
		next, result := apply(state.(string), op)
		hasResult := op.Outcome == "ok" && (op.Op == "get" || op.Result != nil)
		return !hasResult || result == op.Result, next
	},
}

// schedule draws the operations and their times, but no results.
func schedule(random *rand.Rand, counter bool) []*operation {
	var ops []*operation
	clients := 2 + random.Intn(7)
	for client := 0; client < clients; client++ {
		now := int64(1 + random.Intn(50))
		for i := 0; i < 12; i++ {
			op := &operation{Client: client, Key: "k", Start: now, Outcome: "ok"}
			op.at = now + int64(random.Intn(40))
			op.End = op.at + int64(random.Intn(40))
			draw := random.Intn(20)
			switch {
			case draw < 9:
				op.Op = "get"
			case counter:
				op.Op = "incr"
			case draw < 15:
				op.Op = "set"
			case draw < 19:
				op.Op = "cas"
			default:
				op.Op = "del"
			}
			switch random.Intn(16) {
			case 0: // executed, maybe after the client gave up
				op.Outcome = "unknown"
				op.End = now + int64(random.Intn(60))
			case 1:
				op.Outcome = []string{"unknown", "error"}[random.Intn(2)]
				op.at = 0
			}
			ops = append(ops, op)
			now = op.End + int64(random.Intn(20))
		}
	}
	sort.SliceStable(ops, func(i, k int) bool { return ops[i].at < ops[k].at })
	return ops
}

// execute runs the operations on a store, which fails as `defect` says.
func execute(random *rand.Rand, ops []*operation, defect string) {
	states := []string{absent}
	broken := len(ops)/3 + random.Intn(len(ops)/3)
	for i, op := range ops {
		state := states[len(states)-1]
		value, expected := fmt.Sprint("v", i), state
		if op.Op == "set" || op.Op == "cas" {
			op.Value = &value
		}
		if op.Op == "cas" {
			if random.Intn(3) == 0 || expected == absent {
				expected = fmt.Sprint("v", random.Intn(len(ops)))
			}
			op.Expected = &expected
		}
		if op.at == 0 {
			continue
		}
		next, result := apply(state, op)
		if i >= broken && op.Outcome == "ok" {
			switch {
			case defect == "lost" && next != state:
				next, defect = state, ""
			case defect == "double" && op.Op == "incr":
				next, _ = apply(next, op)
				defect = ""
			case defect == "stale" && op.Op == "get" && len(states) > 5:
				_, result = apply(states[len(states)-4], op)
				defect = ""
			}
		}
		if next != state {
			states = append(states, next)
		}
		if op.Outcome == "ok" && op.Op != "set" {
			op.Result = result
		}
	}
}

func porcupineAccepts(ops []*operation) bool {
	var history []porcupine.Operation
	for _, op := range ops {
		if op.Outcome == "error" || (op.Outcome == "unknown" && op.Op == "get") {
			continue
		}
		end := op.End
		if op.Outcome == "unknown" {
			end = math.MaxInt64
		}
		history = append(history, porcupine.Operation{
			ClientId: op.Client, Input: op, Call: op.Start, Output: nil, Return: end})
	}
	return porcupine.CheckOperations(model, history)
}

func check(program string, lines []byte) (accepted bool, err error) {
	command := exec.Command(program, "-")
	command.Stdin = bytes.NewReader(lines)
	output, err := command.CombinedOutput()
	if command.ProcessState == nil || command.ProcessState.ExitCode() > 1 {
		return false, fmt.Errorf("%v: %s", err, output)
	}
	return err == nil, nil
}

// compareOnFile runs both checkers on a recorded history.
func compareOnFile(program, path string) error {
	lines, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	keys := map[string][]*operation{}
	for decoder := json.NewDecoder(bytes.NewReader(lines)); decoder.More(); {
		op := new(operation)
		if err := decoder.Decode(op); err != nil {
			return err
		}
		if n, isNumber := op.Result.(float64); isNumber && op.Op == "get" {
			op.Result = strconv.Itoa(int(n))
		} else if isNumber {
			op.Result = int(n)
		}
		if op.Op != "" { // else a fault
			keys[op.Key] = append(keys[op.Key], op)
		}
	}
	expected := true
	for _, ops := range keys {
		expected = expected && porcupineAccepts(ops)
	}
	accepted, err := check(program, lines)
	if err != nil {
		return err
	}
	if accepted != expected {
		return fmt.Errorf("Porcupine says %v, concordkv-check %v", expected, accepted)
	}
	fmt.Printf("%d keys, both checkers agree; linearizable: %v\n", len(keys), accepted)
	return nil
}

func argument(i, otherwise int) int {
	if len(os.Args) > i {
		if n, err := strconv.Atoi(os.Args[i]); err == nil {
			return n
		}
	}
	return otherwise
}

func main() {
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "usage: porcupine CONCORDKV-CHECK [HISTORIES [SEED] | FILE.jsonl]")
		os.Exit(2)
	}
	if len(os.Args) == 3 && strings.HasSuffix(os.Args[2], ".jsonl") {
		if err := compareOnFile(os.Args[1], os.Args[2]); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	histories, first := argument(2, 300), argument(3, 1)
	defects := []string{"", "lost", "double", "stale"}
	found := map[string]int{}
	for seed := first; seed < first+histories; seed++ {
		random := rand.New(rand.NewSource(int64(seed)))
		defect := defects[seed%len(defects)]
		ops := schedule(random, defect == "double" || seed%3 == 0)
		execute(random, ops, defect)
		var lines bytes.Buffer
		for _, op := range ops {
			line, _ := json.Marshal(op)
			lines.Write(append(line, '\n'))
		}
		expected := porcupineAccepts(ops)
		accepted, err := check(os.Args[1], lines.Bytes())
		if err != nil || accepted != expected || (defect == "" && !expected) {
			fmt.Printf("%sseed %d, defect %q: Porcupine says %v, concordkv-check %v %v\n",
				lines.Bytes(), seed, defect, expected, accepted, err)
			os.Exit(1)
		}
		if !accepted {
			found[defect]++
		}
	}
	fmt.Printf("%d histories, both checkers agree; rejected: %v\n", histories, found)
	for _, defect := range defects[1:] {
		if found[defect] < histories/20 {
			fmt.Printf("too few histories with the defect %q were rejected\n", defect)
			os.Exit(1)
		}
	}
}
