// Spins in a select on a closed channel, until another goroutine ends the loop.
package main

import (
	"fmt"
	"time"
)

func main() {
	closed, done := make(chan int), make(chan int)
	close(closed)
	time.AfterFunc(30*time.Millisecond, func() { close(done) })

	for {
		select {
		case <-closed:
		case <-done:
			fmt.Println("done")
			return
		}
	}
}
