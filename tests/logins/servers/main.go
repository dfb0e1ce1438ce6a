// Serves examples/login/login.go, which programs.py copies beside this file.
package main

import (
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"ratelimit"
)

// compare asks the test's password check.
func compare(password string) bool {
	service, err := net.Dial("tcp", "127.0.0.1:"+os.Getenv("PASSWORDS_PORT"))
	if err != nil {
		log.Fatal(err)
	}
	defer service.Close()
	fmt.Fprintln(service, password)
	reply, _ := io.ReadAll(service)
	return string(reply) == "y"
}

func main() {
	clients := ratelimit.DefaultClientOptions()
	clients.TrustedHops = 1
	login := newLogin(clients, os.Getenv("REDIS_URL"))
	listener, err := net.Listen("tcp", "127.0.0.1:"+os.Getenv("PORT"))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("listening on", listener.Addr())
	log.Fatal(http.Serve(listener, login))
}
