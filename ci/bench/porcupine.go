// Checks a file of key-value operations with Porcupine, as the baseline of speed.py.
package main

import (
	"bufio"
	"encoding/json"
	"log"
	"os"

	"github.com/anishathalye/porcupine"
)

type message struct{ Op, Key, Value string }

type record struct {
	ClientId      int
	Input, Output message
	Call, Return  int64
}

func byKey(history []porcupine.Operation) (parts [][]porcupine.Operation) {
	keys := map[string][]porcupine.Operation{}
	for _, operation := range history {
		key := operation.Input.(message).Key
		keys[key] = append(keys[key], operation)
	}

	for _, part := range keys {
		parts = append(parts, part)
	}
	return parts
}

func step(state, input, output any) (bool, any) {
	if request := input.(message); request.Op == "put" {
		return true, request.Value
	}
	return output.(message).Value == state.(string), state
}

func main() {
	file, err := os.Open(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}

	var history []porcupine.Operation
	for decoder := json.NewDecoder(bufio.NewReader(file)); decoder.More(); {
		var r record
		if err := decoder.Decode(&r); err != nil {
			log.Fatal(err)
		}
		history = append(history, porcupine.Operation{
			ClientId: r.ClientId, Input: r.Input, Call: r.Call, Output: r.Output, Return: r.Return,
		})
	}

	model := porcupine.Model{Partition: byKey, Init: func() any { return "" }, Step: step}
	if !porcupine.CheckOperations(model, history) {
		log.Fatal("not linearizable")
	}
}
