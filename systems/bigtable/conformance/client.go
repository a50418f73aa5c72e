package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"log"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	bt "cloud.google.com/go/bigtable"
	"google.golang.org/api/option"
	"google.golang.org/grpc/codes"
)

// A session is Google's client with one table.
type session struct {
	ctx   context.Context
	admin *bt.AdminClient
	table *bt.Table
}

// useClient calls every supported method as an application does.
func useClient(address string) {
	// With both settings, the library looks neither for credentials nor for a metadata server.
	check(os.Setenv("BIGTABLE_EMULATOR_HOST", address))
	anonymous := option.WithoutAuthentication()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	client := must(bt.NewClient(ctx, "synod", "client", anonymous))
	s := session{ctx, must(bt.NewAdminClient(ctx, "synod", "client", anonymous)), client.Open("t")}
	check(client.PingAndWarm(ctx))
	for _, part := range []func(){s.create, s.read, s.modify, s.count, s.large, s.refusals, s.drop} {
		part()
	}
	fmt.Println("Google's client has used every feature.")
}

func (s session) create() {
	sum := bt.AggregateType{Input: bt.Int64Type{}, Aggregator: bt.SumAggregator{}}
	check(s.admin.CreateTableFromConf(s.ctx, &bt.TableConf{
		TableID:        "t",
		SplitKeys:      []string{"c", "b"},
		ColumnFamilies: map[string]bt.Family{"f": {}, "sum": {ValueType: sum}},
	}))
	check(s.admin.CreateColumnFamily(s.ctx, "t", "last"))
	policy := bt.UnionPolicy(bt.MaxVersionsPolicy(1), bt.MaxAgePolicy(48*time.Hour))
	check(s.admin.SetGCPolicy(s.ctx, "t", "last", policy))
	expect("tables", must(s.admin.Tables(s.ctx)), "[t]")
	policies := map[string]string{}
	for _, family := range must(s.admin.TableInfo(s.ctx, "t")).FamilyInfos {
		policies[family.Name] = family.GCPolicy
	}
	expect("families", policies, "map[f: last:(versions() > 1 || age() > 2d) sum:]")
	expect("samples", must(s.table.SampleRowKeys(s.ctx)), "[b c]")
	check(s.admin.WaitForReplication(s.ctx, "t"))
}

func (s session) read() {
	keys, mutations := []string{"a", "b", "b\xff", "c"}, []*bt.Mutation{}
	for range keys {
		mutation := set("f", "x", 1000, "1")
		mutation.Set("f", "x", 2000, []byte("2"))
		mutation.Set("f", "y", 1000, []byte("\n"))
		mutations = append(mutations, mutation)
	}
	expect("errors of a batch", must(s.table.ApplyBulk(s.ctx, keys, mutations)), "[]")
	all, first := bt.InfiniteRange(""), bt.RowFilter(bt.CellsPerRowLimitFilter(1))
	expect("prefix", s.rows(bt.PrefixRange("b"), first), `["b" f:x@2=2 "b\xff" f:x@2=2]`)
	reversed := s.rows(bt.RowList{"a", "c", "b", "z"}, first, bt.ReverseScan(), bt.LimitRows(2))
	expect("reverse scan", reversed, `["c" f:x@2=2 "b" f:x@2=2]`)
	old := bt.ChainFilters(bt.CellsPerRowOffsetFilter(1), bt.ValueFilter("."))
	both := bt.InterleaveFilters(old, bt.ChainFilters(bt.LatestNFilter(1), bt.ColumnFilter("x")))
	filter := bt.ConditionFilter(bt.RowKeyFilter(`b\C`), both, nil)
	expect("filters", s.rows(all, bt.RowFilter(filter)), `["b\xff" f:x@2=2 f:x@1=1]`)
	var stats bt.ReadIterationStats
	s.rows(all, first, bt.WithFullReadStats(func(s *bt.FullReadStats) { stats = s.ReadIterationStats }))
	expect("statistics", []int64{stats.RowsSeenCount, stats.CellsSeenCount, stats.CellsReturnedCount}, "[4 12 4]")
}

func (s session) modify() {
	isMatched, absent := true, bt.ColumnFilter("lock")
	lock := bt.NewCondMutation(absent, nil, set("f", "lock", 1000, "mine"))
	for _, expected := range []string{"false", "true"} {
		check(s.table.Apply(s.ctx, "m", lock, bt.GetCondMutationResult(&isMatched)))
		expect("condition", isMatched, expected)
	}
	for range 3 {
		rules, add := bt.NewReadModifyWrite(), bt.NewMutation()
		rules.Increment("last", "count", 2)
		rules.AppendValue("last", "text", []byte("ab"))
		must(s.table.ApplyReadModifyWrite(s.ctx, "m", rules))
		add.AddIntToCell("sum", "total", 0, 14)
		check(s.table.Apply(s.ctx, "m", add))
	}
	row := must(s.table.ReadRow(s.ctx, "m"))
	expect("versions", len(row["last"]), "2")
	expect("increments", binary.BigEndian.Uint64(row["last"][0].Value), "6")
	expect("appends", string(row["last"][1].Value), "ababab")
	expect("sum", binary.BigEndian.Uint64(row["sum"][0].Value), "42")
	deletion := bt.NewMutation()
	deletion.DeleteTimestampRange("f", "x", 2000, 3000)
	deletion.DeleteCellsInColumn("f", "y")
	check(s.table.Apply(s.ctx, "a", deletion))
	expect("deletions", s.rows(bt.SingleRow("a")), `["a" f:x@1=1]`)
}

// count adds to a family of HyperLogLog++, and merges its sketch into another row.
func (s session) count() {
	distinct := bt.AggregateType{Input: bt.Int64Type{}, Aggregator: bt.HllppUniqueCountAggregator{}}
	check(s.admin.CreateColumnFamilyWithConfig(s.ctx, "t", "hll", bt.Family{ValueType: distinct}))
	for _, input := range []int64{1, -1, 0} {
		add := bt.NewMutation()
		add.AddIntToCell("hll", "users", 0, input)
		check(s.table.Apply(s.ctx, "monday", add))
	}
	merge := bt.NewMutation()
	merge.MergeBytesToCell("hll", "users", 0, must(s.table.ReadRow(s.ctx, "monday"))["hll"][0].Value)
	check(s.table.Apply(s.ctx, "week", merge))
	// Google's library ZetaSketch writes these bytes for the same inputs.
	sketch := fmt.Sprintf("%x", must(s.table.ReadRow(s.ctx, "week"))["hll"][0].Value)
	expect("sketch", sketch, "08701003180220088207111003180f20143209a2a721f4fb0ca79f08")
	check(s.admin.DeleteColumnFamily(s.ctx, "t", "hll"))
}

// large reads a value of nearly the 4 MiB that this client takes, and a scan of several pages.
func (s session) large() {
	value := strings.Repeat("0123456789", 400_000)
	check(s.table.Apply(s.ctx, "large", set("f", "", 0, value)))
	found := must(s.table.ReadRow(s.ctx, "large"))["f"][0].Value
	expect("large value", bytes.Equal(found, []byte(value)), "true")
	keys, mutations := []string{}, []*bt.Mutation{}
	for index := range 3000 {
		keys = append(keys, fmt.Sprintf("many%04d", index))
		mutations = append(mutations, set("f", "", 0, value[:1000]))
	}
	expect("errors of a batch", must(s.table.ApplyBulk(s.ctx, keys, mutations)), "[]")
	for _, rows := range []bt.RowSet{bt.PrefixRange("many"), bt.RowList(keys)} {
		var seen []string
		check(s.table.ReadRows(s.ctx, rows, func(row bt.Row) bool {
			seen = append(seen, row.Key())
			return true
		}))
		expect("scan", slices.Equal(seen, keys), "true")
	}
}

func (s session) refusals() {
	refused("second table", s.admin.CreateTable(s.ctx, "t"), codes.AlreadyExists)
	refused("unknown family", s.table.Apply(s.ctx, "a", set("g", "", 0, "")), codes.NotFound)
	_, err := s.table.ReadRow(s.ctx, "a", bt.RowFilter(bt.ValueFilter("(")))
	refused("wrong expression", err, codes.InvalidArgument)
	refused("snapshots", s.admin.DeleteSnapshot(s.ctx, "c", "s"), codes.Unimplemented)
	check(s.admin.UpdateTableWithDeletionProtection(s.ctx, "t", bt.Protected))
	refused("protection", s.admin.DeleteTable(s.ctx, "t"), codes.FailedPrecondition)
	check(s.admin.UpdateTableWithDeletionProtection(s.ctx, "t", bt.Unprotected))
}

func (s session) drop() {
	check(s.admin.DropRowRange(s.ctx, "t", "b"))
	first := bt.RowFilter(bt.CellsPerRowLimitFilter(1))
	expect("dropped prefix", s.rows(bt.NewRange("", "d"), first), `["a" f:x@1=1 "c" f:x@2=2]`)
	check(s.admin.DeleteColumnFamily(s.ctx, "t", "f"))
	check(s.admin.CreateColumnFamily(s.ctx, "t", "f"))
	expect("dropped family", s.rows(bt.NewRange("", "m")), "[]")
	check(s.admin.DropAllRows(s.ctx, "t"))
	expect("dropped rows", s.rows(bt.InfiniteRange("")), "[]")
	check(s.admin.DeleteTable(s.ctx, "t"))
	expect("tables", must(s.admin.Tables(s.ctx)), "[]")
}

// rows returns the keys and cells of a read, with timestamps in milliseconds.
func (s session) rows(rows bt.RowSet, options ...bt.ReadOption) (words []string) {
	check(s.table.ReadRows(s.ctx, rows, func(row bt.Row) bool {
		words = append(words, fmt.Sprintf("%q", row.Key()))
		for _, family := range slices.Sorted(maps.Keys(row)) {
			for _, it := range row[family] {
				words = append(words, fmt.Sprintf("%s@%d=%s", it.Column, it.Timestamp/1000, it.Value))
			}
		}
		return true
	}, options...))
	return words
}

func set(family, qualifier string, timestamp bt.Timestamp, value string) *bt.Mutation {
	mutation := bt.NewMutation()
	mutation.Set(family, qualifier, timestamp, []byte(value))
	return mutation
}

func expect(what string, found any, expected string) {
	if fmt.Sprint(found) != expected {
		log.Fatalf("%s: expected %s, found %v", what, expected, found)
	}
}
