package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	adminpb "cloud.google.com/go/bigtable/admin/apiv2/adminpb"
	pb "cloud.google.com/go/bigtable/apiv2/bigtablepb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	loadTable = instance + "/tables/load"
	// The paper's benchmarks (section 7) write one random string of 1,000 bytes to each row.
	valueBytes = 1000
	tablets    = 12
	batchRows  = 200
	scanRows   = 2000
	// The clients that handle one row at a time, and those that handle many.
	rowClients, bulkClients = 64, 4
)

// A worker makes one call at a time. It owns an equal share of the rows.
type worker struct {
	server
	random     *rand.ChaCha8
	rows       int
	first, end int
	next       int
}

// A workload makes one call, and returns the rows that it has handled.
type workload struct {
	clients int
	call    func(*worker) int
}

var workloads = map[string]workload{
	"batched-writes":    {bulkClients, (*worker).writeBatch},
	"sequential-writes": {rowClients, func(w *worker) int { return w.write(w.advance(1)) }},
	"random-writes":     {rowClients, func(w *worker) int { return w.write(rand.IntN(w.rows)) }},
	"probes":            {rowClients, (*worker).probe},
	"sequential-reads":  {rowClients, func(w *worker) int { return w.read(w.advance(1), 1) }},
	"random-reads":      {rowClients, func(w *worker) int { return w.read(rand.IntN(w.rows), 1) }},
	// A hundredth of the rows, which stays in memory, in runs of 100 all over the table.
	"cached-reads": {rowClients, func(w *worker) int {
		return w.read(min(rand.IntN(w.rows)/10_000*10_000+rand.IntN(100), w.rows-1), 1)
	}},
	"scans": {bulkClients, func(w *worker) int {
		first := w.advance(scanRows)
		return w.read(first, min(scanRows, w.end-first))
	}},
}

// load prints the rows a second, and the seconds of the longest call. The kind batched-writes
// creates the table and fills it, whatever `seconds` is, and probes reads one row of each worker's
// share. The others warm up for a second first.
func load(addresses []string, kind string, rows, seconds int) {
	work, isKnown := workloads[kind]
	if !isKnown || rows < rowClients {
		log.Fatalf("%s of %d rows is no load.", kind, rows)
	}
	var servers []server
	for _, address := range addresses {
		window := int32(8 << 20)
		servers = append(servers, dial(address, grpc.WithInitialWindowSize(window), grpc.WithInitialConnWindowSize(window)))
	}
	isOnePass := kind == "batched-writes" || kind == "probes"
	if kind == "batched-writes" {
		createLoadTable(servers[0], rows)
	}
	var handled atomic.Int64
	var isOver atomic.Bool
	var group sync.WaitGroup
	longest, began := make([]time.Duration, work.clients), time.Now()
	for index := range work.clients {
		first, end := rows*index/work.clients, rows*(index+1)/work.clients
		random := rand.NewChaCha8([32]byte{byte(index), byte(len(kind))})
		w := &worker{servers[index%len(servers)], random, rows, first, end, first}
		group.Go(func() {
			for !isOver.Load() && !(isOnePass && w.next >= end) {
				start := time.Now()
				handled.Add(int64(work.call(w)))
				longest[index] = max(longest[index], time.Since(start))
			}
		})
	}
	if isOnePass {
		group.Wait()
	} else {
		time.Sleep(time.Second)
		began = time.Now()
		handled.Store(0)
		time.Sleep(time.Duration(seconds) * time.Second)
	}
	rate := float64(handled.Load()) / time.Since(began).Seconds()
	isOver.Store(true)
	group.Wait()
	fmt.Println(rate, slices.Max(longest).Seconds())
}

func createLoadTable(s server, rows int) {
	table := &adminpb.Table{ColumnFamilies: map[string]*adminpb.ColumnFamily{"f": {}}}
	request := &adminpb.CreateTableRequest{Parent: instance, TableId: "load", Table: table}
	for index := 1; index < tablets; index++ {
		split := &adminpb.CreateTableRequest_Split{Key: rowKey(rows * index / tablets)}
		request.InitialSplits = append(request.InitialSplits, split)
	}
	must(s.CreateTable(context.Background(), request, grpc.WaitForReady(true)))
}

func rowKey(row int) []byte { return fmt.Appendf(nil, "row%010d", row) }

// advance returns the first of the next `count` rows of the worker's share.
func (w *worker) advance(count int) int {
	if w.next >= w.end {
		w.next = w.first
	}
	w.next += count
	return w.next - count
}

// mutations overwrite a row with a value that starts with its key, so that reads can check it.
func (w *worker) mutations(key []byte) []*pb.Mutation {
	value := make([]byte, valueBytes)
	must(w.random.Read(value))
	copy(value, key)
	return []*pb.Mutation{setCell("f", nil, 0, value)}
}

func (w *worker) write(row int) int {
	key := rowKey(row)
	request := &pb.MutateRowRequest{TableName: loadTable, RowKey: key, Mutations: w.mutations(key)}
	repeat(func() error {
		_, err := w.MutateRow(context.Background(), request)
		return err
	})
	return 1
}

func (w *worker) writeBatch() int {
	request, first := &pb.MutateRowsRequest{TableName: loadTable}, w.advance(batchRows)
	for row := first; row < min(first+batchRows, w.end); row++ {
		key := rowKey(row)
		request.Entries = append(request.Entries, &pb.MutateRowsRequest_Entry{RowKey: key, Mutations: w.mutations(key)})
	}
	repeat(func() (failure error) {
		stream := must(w.MutateRows(context.Background(), request))
		err := each(stream.Recv, func(response *pb.MutateRowsResponse) {
			for _, entry := range response.Entries {
				if entry.Status.GetCode() != 0 {
					failure = status.ErrorProto(entry.Status)
				}
			}
		})
		return errors.Join(err, failure)
	})
	return len(request.Entries)
}

func (w *worker) probe() int {
	return w.read(w.advance(w.end-w.first), 1)
}

func (w *worker) read(first, count int) int {
	rows := &pb.RowSet{RowKeys: [][]byte{rowKey(first)}}
	if count > 1 {
		rows = &pb.RowSet{RowRanges: []*pb.RowRange{{
			StartKey: &pb.RowRange_StartKeyClosed{StartKeyClosed: rowKey(first)},
			EndKey:   &pb.RowRange_EndKeyOpen{EndKeyOpen: rowKey(first + count)}}}}
	}
	repeat(func() error {
		found, request := 0, &pb.ReadRowsRequest{TableName: loadTable, Rows: rows}
		err := each(must(w.ReadRows(context.Background(), request)).Recv, func(r *pb.ReadRowsResponse) {
			for _, chunk := range r.Chunks {
				if len(chunk.Value) == valueBytes && bytes.HasPrefix(chunk.Value, chunk.RowKey) {
					found++
				}
			}
		})
		if err == nil && found != count {
			log.Fatalf("%d of the %d rows from %d on have their values.", found, count, first)
		}
		return err
	})
	return count
}

// repeat repeats a call after the errors after which Google's clients do, for up to a minute.
func repeat(call func() error) {
	for began := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		err := call()
		code := status.Code(err)
		if code != codes.Unavailable && code != codes.DeadlineExceeded || time.Since(began) > time.Minute {
			check(err)
			return
		}
	}
}
