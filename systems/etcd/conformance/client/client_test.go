// Package client tests Synod with etcd's official Go client and the packages that build on it.
// `cargo xtask conformance etcd go-client` starts the cluster.
package client

import (
	"context"
	"errors"
	"fmt"
	"os"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/client/v3/mirror"
	"go.etcd.io/etcd/client/v3/namespace"
	"go.etcd.io/etcd/client/v3/naming/endpoints"
	"go.etcd.io/etcd/client/v3/ordering"
	"google.golang.org/grpc/metadata"
)

var nodes = strings.Split(os.Getenv("ENDPOINTS"), ",")

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func expect(t *testing.T, got, want any) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %#v, want %#v", got, want)
	}
}

// connect returns a client of one node.
func connect(t *testing.T, node int) *clientv3.Client {
	client := must(clientv3.New(clientv3.Config{Endpoints: nodes[node : node+1], DialTimeout: time.Minute}))
	t.Cleanup(func() { client.Close() })
	return client
}

// get returns the value of a key, or "" if there is none.
func get(t *testing.T, kv clientv3.KV, key string) string {
	for _, pair := range must(kv.Get(t.Context(), key)).Kvs {
		return string(pair.Value)
	}
	return ""
}

func increment(text string) string {
	number, _ := strconv.Atoi(text)
	return strconv.Itoa(number + 1)
}

// onAllNodes runs a function with a client of each node at the same time.
func onAllNodes(t *testing.T, run func(*clientv3.Client)) {
	var group sync.WaitGroup
	for node := range nodes {
		client := connect(t, node)
		group.Go(func() { run(client) })
	}
	group.Wait()
}

func TestMutexProtectsACounter(t *testing.T) {
	onAllNodes(t, func(client *clientv3.Client) {
		mutex := concurrency.NewMutex(must(concurrency.NewSession(client)), "mutex")
		for range 20 {
			check(mutex.Lock(t.Context()))
			must(client.Put(t.Context(), "locked", increment(get(t, client, "locked"))))
			check(mutex.Unlock(t.Context()))
		}
	})
	expect(t, get(t, connect(t, 0), "locked"), "60")
}

func TestTransactionalMemoryLosesNoUpdate(t *testing.T) {
	onAllNodes(t, func(client *clientv3.Client) {
		for range 20 {
			must(concurrency.NewSTM(client, func(memory concurrency.STM) error {
				memory.Put("stm", increment(memory.Get("stm")))
				return nil
			}))
		}
	})
	expect(t, get(t, connect(t, 0), "stm"), "60")
}

func TestAnotherCandidateLeadsWhenALeaseExpires(t *testing.T) {
	first := must(concurrency.NewSession(connect(t, 0), concurrency.WithTTL(3)))
	check(concurrency.NewElection(first, "election").Campaign(t.Context(), "first"))
	election := concurrency.NewElection(must(concurrency.NewSession(connect(t, 1))), "election")
	leaders := election.Observe(t.Context())
	expect(t, string((<-leaders).Kvs[0].Value), "first")
	first.Orphan()
	check(election.Campaign(t.Context(), "second"))
	expect(t, string((<-leaders).Kvs[0].Value), "second")
}

func TestNamespaceHidesItsPrefix(t *testing.T) {
	client := connect(t, 1)
	kv, watcher := namespace.NewKV(client, "app/"), namespace.NewWatcher(client, "app/")
	must(client.Put(t.Context(), "b", "outside"))
	events := watcher.Watch(t.Context(), "", clientv3.WithPrefix())
	must(kv.Put(t.Context(), "a", "inside"))
	expect(t, string((<-events).Events[0].Kv.Key), "a")
	expect(t, get(t, client, "app/a"), "inside")
	expect(t, must(kv.Get(t.Context(), "a", clientv3.WithFromKey())).Count, int64(1))
}

func TestMirrorCopiesKeysAndThenTheirChanges(t *testing.T) {
	client := connect(t, 2)
	const keys = 1100 // The mirror reads pages of 1,000.
	for key := range keys {
		must(client.Put(t.Context(), fmt.Sprint("mirror/", key), "old"))
	}
	syncer := mirror.NewSyncer(client, "mirror/", 0)
	pages, failures := syncer.SyncBase(t.Context())
	must(client.Put(t.Context(), "mirror/later", "new"))
	copied := 0
	for page := range pages {
		copied += len(page.Kvs)
	}
	check(<-failures)
	expect(t, copied, keys)
	expect(t, string((<-syncer.SyncUpdates(t.Context())).Events[0].Kv.Key), "mirror/later")
}

func TestNamingForgetsAnEndpointWithItsLease(t *testing.T) {
	client := connect(t, 0)
	lease := must(client.Grant(t.Context(), 60)).ID
	updates := must(must(endpoints.NewManager(connect(t, 1), "service")).NewWatchChannel(t.Context()))
	endpoint := endpoints.Endpoint{Addr: "127.0.0.1:80"}
	check(must(endpoints.NewManager(client, "service")).AddEndpoint(t.Context(), "service/a", endpoint, clientv3.WithLease(lease)))
	expect(t, (<-updates)[0].Endpoint.Addr, endpoint.Addr)
	must(client.Revoke(t.Context(), lease))
	expect(t, (<-updates)[0].Op, endpoints.Delete)
}

func TestOrderingSeesNoOlderRevisionAtAnyNode(t *testing.T) {
	client := connect(t, 0)
	client.SetEndpoints(nodes...)
	kv := ordering.NewKV(client, func(clientv3.Op, clientv3.OpResponse, int64) error {
		return errors.New("a response has an older revision than an earlier one")
	})
	for round := range 50 {
		must(kv.Put(t.Context(), "ordered", strconv.Itoa(round)))
		expect(t, get(t, kv, "ordered"), strconv.Itoa(round))
	}
}

func TestAWriteWithAnIdempotencyKeyTakesEffectOnce(t *testing.T) {
	keyed := metadata.AppendToOutgoingContext(t.Context(), "idempotency-key", "order 17")
	create := func(context context.Context, node int) bool {
		isNew := clientv3.Compare(clientv3.Version("once"), "=", 0)
		return must(connect(t, node).Txn(context).If(isNew).Then(clientv3.OpPut("once", "x")).Commit()).Succeeded
	}
	expect(t, []bool{create(keyed, 0), create(keyed, 1), create(t.Context(), 2)}, []bool{true, true, false})
}

func TestTheClientRecognisesErrors(t *testing.T) {
	client := connect(t, 0)
	revision := must(client.Put(t.Context(), "old", "x")).Header.Revision
	must(client.Compact(t.Context(), revision))
	_, err := client.Get(t.Context(), "old", clientv3.WithRev(1))
	expect(t, err, rpctypes.ErrCompacted)
	expect(t, (<-client.Watch(t.Context(), "old", clientv3.WithRev(1))).CompactRevision, revision)
	_, err = client.Put(t.Context(), "old", "x", clientv3.WithLease(1))
	expect(t, err, rpctypes.ErrLeaseNotFound)
}
