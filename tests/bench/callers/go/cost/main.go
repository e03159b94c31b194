// Command cost is the Go program of "./dev bench calls". Its second argument is the address.
package main

import (
	"fmt"
	"log"
	"os"
)

const largeSize = 1000000

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	read := connect(os.Args[2], "large", make([]byte, largeSize))
	for {
		var name string
		var count, pause int
		if _, err := fmt.Scan(&name, &count, &pause); err != nil {
			return
		}
		for i := 0; i < count; i++ {
			if size := len(read(name)); size != largeSize {
				log.Fatalf("got %d bytes", size)
			}
		}
		fmt.Println("ok")
	}
}
