// Conformance tests and measures a server of Bigtable with Google's own libraries.
// `cargo xtask conformance bigtable` and `cargo xtask bench bigtable` run it.
//
//	conformance client HOST:PORT                    Google's client uses every feature
//	conformance admin HOST:PORT                     it administers instances and backups
//	conformance differential HOST:PORT COUNT SEED   random requests beside Google's emulator
//	conformance emulator HOST:PORT                  Google's emulator
//	conformance load HOST:PORT,... KIND ROWS SECONDS
package main

import (
	"log"
	"os"
	"runtime/debug"
	"strconv"
	"strings"

	adminpb "cloud.google.com/go/bigtable/admin/apiv2/adminpb"
	pb "cloud.google.com/go/bigtable/apiv2/bigtablepb"
	"cloud.google.com/go/bigtable/bttest"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

const instance = "projects/synod/instances/conformance"

func main() {
	log.SetFlags(0)
	number := func(index int) int { return must(strconv.Atoi(os.Args[index])) }
	is := func(command string, count int) bool {
		return len(os.Args) == 2+count && os.Args[1] == command
	}
	switch {
	case is("client", 1):
		useClient(os.Args[2])
	case is("admin", 1):
		administer(os.Args[2])
	case is("differential", 3):
		compare(os.Args[2], number(3), number(4))
	case is("emulator", 1):
		must(bttest.NewServer(os.Args[2], grpc.MaxRecvMsgSize(256<<20)))
		select {}
	case is("load", 4):
		// The load shares the machine with the servers, so it spends memory to save time.
		debug.SetGCPercent(1000)
		load(strings.Split(os.Args[2], ","), os.Args[3], number(4), number(5))
	default:
		log.Fatal("The commands are listed in main.go.")
	}
}

// A server is called through the generated stubs, which send any request and repeat none.
type server struct {
	pb.BigtableClient
	adminpb.BigtableTableAdminClient
}

func dial(address string, options ...grpc.DialOption) server {
	options = append(options, grpc.WithTransportCredentials(insecure.NewCredentials()))
	connection := must(grpc.NewClient("passthrough:///"+address, options...))
	return server{pb.NewBigtableClient(connection), adminpb.NewBigtableTableAdminClient(connection)}
}

func check(err error) {
	if err != nil {
		log.Fatalf("%v\n%s", err, debug.Stack())
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
