// A register behind Redis's protocol, with a goroutine for each client.   usage: server PORT LOG
package main

import (
	"bufio"
	"fmt"
	"log"
	"net"
	"os"
	"sync"
)

var (
	lock   sync.Mutex
	stored string
	writes int
)

func applyWrite(value string) {
	stored = value
	writes++
	log.Printf("write %d stored %s", writes, value)
}

func serve(connection net.Conn) {
	defer connection.Close()
	lines := bufio.NewScanner(connection)
	for lines.Scan() {
		count := int(lines.Text()[1] - '0')
		for i := 0; i < 2*count; i++ {
			lines.Scan()
		}
		if os.Args[2] == "debug" {
			log.Printf("request of %d words", count)
		}
		lock.Lock()
		if count == 2 {
			applyWrite(lines.Text())
		}
		value := stored
		lock.Unlock()
		if value == "" {
			fmt.Fprint(connection, "$-1\r\n")
		} else {
			fmt.Fprintf(connection, "$%d\r\n%s\r\n", len(value), value)
		}
	}
}

func main() {
	listener, err := net.Listen("tcp", ":"+os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	log.Print("listening")
	for {
		if connection, err := listener.Accept(); err == nil {
			go serve(connection)
		}
	}
}
