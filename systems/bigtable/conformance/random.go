package main

import (
	"encoding/binary"
	"math/rand"
	"strings"

	pb "cloud.google.com/go/bigtable/apiv2/bigtablepb"
)

// A generator draws requests from few keys, columns and timestamps, so that they collide.
// It avoids what the emulator does against the documentation, which
// docs/systems/bigtable/from-cloud-bigtable.md lists.
type generator struct{ *rand.Rand }

var (
	families   = []string{"f", "g", "gg"}
	aggregates = []string{"sum", "total"}
	words      = []string{"", "a", "a\x00", "aa", "ab", "A", "b", "b\n", "b\xff", "c", "\xe9", "\xff"}
	patterns   = []string{"a", "a.*", ".", `\C*`, "[^a]+", "g+|b.", "(?i)a", `b\C`, "f|sum", "\xff?"}
	// The parts of random regular expressions, and the characters of the values that they meet.
	tokens = strings.Fields(`a b A 1 _ - , . * + ? *? | ^ $ ( (?: (?i) (?s) (?m) (?-i: (?P<n> (?= [ [^ ]
		{ } {2} {1,} {0,2} {2,1} {,2} {1001} \d \D \s \S \w \W \b \B \A \z \Z \n \v \x41 \x{e9} \xff
		\101 \1 \0 \- \< \] \\ \_ \e \Qa*\E [:alpha:] [:^digit:] [[:upper:]] [a-c] [b-a] && ~~ \pL
		\p{Lu} \PL \p{^Ll} \C`)
	characters = []string{"a", "b", "A", "1", "_", "-", "*", "&", "{", "]", "<", " ", "\n", "\v",
		"\xe9", "\xc9", "\xff", "\x00"}
)

func pick[T any](g generator, items ...T) T { return items[g.Intn(len(items))] }

// some returns from `least` to `most` values.
func some[T any](g generator, least, most int, draw func() T) (items []T) {
	for range least + g.Intn(most-least+1) {
		items = append(items, draw())
	}
	return items
}

func (g generator) word() []byte { return []byte(pick(g, words...)) }
func (g generator) key() []byte  { return []byte(pick(g, words[1:]...)) }
func (g generator) time() int64  { return 1000 * g.Int63n(5) }

func (g generator) times() *pb.TimestampRange {
	start := g.time()
	end := pick(g, 0, start+1000+g.time())
	return &pb.TimestampRange{StartTimestampMicros: start, EndTimestampMicros: end}
}

// expression returns a regular expression that may be invalid. Its parentheses are balanced,
// because the emulator puts more around it.
func (g generator) expression() []byte {
	text := strings.Join(some(g, 1, 5, func() string { return pick(g, tokens...) }), "")
	open := strings.Count(text, "(") - strings.Count(text, ")")
	return []byte(text + strings.Repeat(")", open))
}

func setCell(family string, qualifier []byte, time int64, value []byte) *pb.Mutation {
	return &pb.Mutation{Mutation: &pb.Mutation_SetCell_{SetCell: &pb.Mutation_SetCell{
		FamilyName: family, ColumnQualifier: qualifier, TimestampMicros: time, Value: value}}}
}

func (g generator) mutation() *pb.Mutation {
	anyFamily := pick(g, pick(g, families, aggregates)...)
	column := &pb.Value{Kind: &pb.Value_RawValue{RawValue: g.word()}}
	time := &pb.Value{Kind: &pb.Value_RawTimestampMicros{RawTimestampMicros: g.time()}}
	number := pick(g, -3, 0, 1, 7, g.Int63())
	switch kind := g.Intn(40); {
	case kind == 0:
		all := &pb.Mutation_DeleteFromRow{}
		return &pb.Mutation{Mutation: &pb.Mutation_DeleteFromRow_{DeleteFromRow: all}}
	case kind < 3:
		family := &pb.Mutation_DeleteFromFamily{FamilyName: anyFamily}
		return &pb.Mutation{Mutation: &pb.Mutation_DeleteFromFamily_{DeleteFromFamily: family}}
	case kind < 10:
		cells := &pb.Mutation_DeleteFromColumn{
			FamilyName: anyFamily, ColumnQualifier: g.word(), TimeRange: pick(g, nil, g.times())}
		return &pb.Mutation{Mutation: &pb.Mutation_DeleteFromColumn_{DeleteFromColumn: cells}}
	case kind < 17:
		add := &pb.Mutation_AddToCell{FamilyName: pick(g, aggregates...), ColumnQualifier: column,
			Timestamp: time, Input: &pb.Value{Kind: &pb.Value_IntValue{IntValue: number}}}
		return &pb.Mutation{Mutation: &pb.Mutation_AddToCell_{AddToCell: add}}
	case kind < 19:
		state := &pb.Value_BytesValue{BytesValue: binary.BigEndian.AppendUint64(nil, uint64(number))}
		merge := &pb.Mutation_MergeToCell{FamilyName: pick(g, aggregates...),
			ColumnQualifier: column, Timestamp: time, Input: &pb.Value{Kind: state}}
		return &pb.Mutation{Mutation: &pb.Mutation_MergeToCell_{MergeToCell: merge}}
	case kind < 21:
		mutation := setCell(pick(g, families...), g.word(), g.time()+7, g.word())
		mutation.TimestampOrigin = pb.Mutation_CLIENT_AUTO_GENERATED
		return mutation
	}
	return setCell(pick(g, families...), g.word(), g.time(), g.word())
}

// mutations returns valid mutations, or one that is not. The emulator would apply those before it.
func (g generator) mutations() []*pb.Mutation {
	if g.Intn(20) == 0 {
		wrong := pick(g, setCell("none", nil, 0, nil), setCell("f", nil, pick[int64](g, 1, -1000), nil))
		return []*pb.Mutation{wrong}
	}
	return some(g, 1, 6, g.mutation)
}

func (g generator) rows() *pb.RowSet {
	return &pb.RowSet{RowKeys: some(g, 0, 2, g.key), RowRanges: some(g, 0, 2, func() *pb.RowRange {
		start, end, r := g.word(), g.key(), &pb.RowRange{}
		if string(start) > string(end) && g.Intn(10) > 0 {
			start, end = end, start
		}
		switch g.Intn(3) {
		case 0:
			r.StartKey = &pb.RowRange_StartKeyClosed{StartKeyClosed: start}
		case 1:
			r.StartKey = &pb.RowRange_StartKeyOpen{StartKeyOpen: start}
		}
		switch g.Intn(3) {
		case 0:
			r.EndKey = &pb.RowRange_EndKeyClosed{EndKeyClosed: end}
		case 1:
			r.EndKey = &pb.RowRange_EndKeyOpen{EndKeyOpen: end}
		}
		return r
	})}
}

func chain(filters ...*pb.RowFilter) *pb.RowFilter {
	return &pb.RowFilter{Filter: &pb.RowFilter_Chain_{Chain: &pb.RowFilter_Chain{Filters: filters}}}
}

// filter returns a random filter. Only one that is last may transform cells: the order of
// duplicates is open, so a limit after it could keep either copy.
func (g generator) filter(depth int, isLast bool) *pb.RowFilter {
	nested := func() *pb.RowFilter { return g.filter(depth-1, isLast) }
	switch kind := g.Intn(6); {
	case depth > 0 && kind < 2:
		first := some(g, 1, 2, func() *pb.RowFilter { return g.filter(depth-1, false) })
		return chain(append(first, nested())...)
	case depth > 0 && kind < 4:
		all := &pb.RowFilter_Interleave{Filters: some(g, 2, 3, nested)}
		return &pb.RowFilter{Filter: &pb.RowFilter_Interleave_{Interleave: all}}
	case depth > 0 && kind == 4:
		condition := &pb.RowFilter_Condition{PredicateFilter: g.filter(depth-1, false),
			TrueFilter: pick(g, nil, nested(), nested()), FalseFilter: pick(g, nil, nested())}
		return &pb.RowFilter{Filter: &pb.RowFilter_Condition_{Condition: condition}}
	case isLast && kind == 5:
		label := &pb.RowFilter_ApplyLabelTransformer{ApplyLabelTransformer: pick(g, "x", "y-1")}
		strip := &pb.RowFilter_StripValueTransformer{StripValueTransformer: true}
		return pick(g, &pb.RowFilter{Filter: label}, &pb.RowFilter{Filter: strip})
	}
	return g.selector()
}

func (g generator) selector() *pb.RowFilter {
	pattern, count := []byte(pick(g, patterns...)), 1+g.Int31n(4)
	// The emulator counts the cells of a row with its families in a random order.
	oneFamily := &pb.RowFilter{
		Filter: &pb.RowFilter_FamilyNameRegexFilter{FamilyNameRegexFilter: pick(g, families...)}}
	columns, values := &pb.ColumnRange{FamilyName: pick(g, families...)}, &pb.ValueRange{}
	switch g.Intn(3) {
	case 0:
		columns.StartQualifier = &pb.ColumnRange_StartQualifierClosed{StartQualifierClosed: g.word()}
		values.EndValue = &pb.ValueRange_EndValueOpen{EndValueOpen: g.word()}
	case 1:
		columns.StartQualifier = &pb.ColumnRange_StartQualifierOpen{StartQualifierOpen: g.word()}
		values.EndValue = &pb.ValueRange_EndValueClosed{EndValueClosed: g.word()}
	}
	switch g.Intn(3) {
	case 0:
		columns.EndQualifier = &pb.ColumnRange_EndQualifierClosed{EndQualifierClosed: g.word()}
		values.StartValue = &pb.ValueRange_StartValueOpen{StartValueOpen: g.word()}
	case 1:
		columns.EndQualifier = &pb.ColumnRange_EndQualifierOpen{EndQualifierOpen: g.word()}
		values.StartValue = &pb.ValueRange_StartValueClosed{StartValueClosed: g.word()}
	}
	return pick(g, []*pb.RowFilter{
		{Filter: &pb.RowFilter_PassAllFilter{PassAllFilter: true}},
		{Filter: &pb.RowFilter_BlockAllFilter{BlockAllFilter: true}},
		{Filter: &pb.RowFilter_RowKeyRegexFilter{RowKeyRegexFilter: pattern}},
		{Filter: &pb.RowFilter_FamilyNameRegexFilter{FamilyNameRegexFilter: pick(g, patterns[:9]...)}},
		{Filter: &pb.RowFilter_ColumnQualifierRegexFilter{ColumnQualifierRegexFilter: pattern}},
		{Filter: &pb.RowFilter_ValueRegexFilter{ValueRegexFilter: pattern}},
		{Filter: &pb.RowFilter_ColumnRangeFilter{ColumnRangeFilter: columns}},
		{Filter: &pb.RowFilter_ValueRangeFilter{ValueRangeFilter: values}},
		{Filter: &pb.RowFilter_TimestampRangeFilter{TimestampRangeFilter: g.times()}},
		{Filter: &pb.RowFilter_CellsPerColumnLimitFilter{CellsPerColumnLimitFilter: 1 + count%2}},
		chain(oneFamily, &pb.RowFilter{
			Filter: &pb.RowFilter_CellsPerRowLimitFilter{CellsPerRowLimitFilter: count}}),
		chain(oneFamily, &pb.RowFilter{
			Filter: &pb.RowFilter_CellsPerRowOffsetFilter{CellsPerRowOffsetFilter: count}}),
	}...)
}
