
# suite.py appends this file to the support code of Redis' tests.

# The original tries ports on all interfaces. The caller of suite.py has chosen a free one.
proc find_available_port {start count} {
    return $start
}

# Two checks concern only the memory of Redis. The rest of their tests still runs.
proc assert_refcount {count key} {}
proc memory_usage {key} {
    return 1
}

# The tests repeat themselves for each of Redis' encodings in memory, which they choose with CONFIG
# SET. They also prepare the server with FUNCTION FLUSH and a few other settings. Synod refuses all
# that, so the client answers these commands itself.
rename ::redis::__dispatch__ ::redis::send_to_server

proc ::redis::__dispatch__ {id method args} {
    set command [string tolower "$method [lindex $args 0]"]
    set setting [lindex $args 1]
    set is_preparation [expr {$setting in {save proto-max-bulk-len client-query-buffer-limit}}]
    if {$command eq "function flush" || $command eq "config set" && $is_preparation} {
        return OK
    }
    if {$command eq "config set" && $setting eq "stream-node-max-entries"} {
        return OK
    }
    if {$method eq "config" && [regexp {^(hash|list|set|zset)-(max|compress)-} $setting]} {
        return [expr {$command eq "config get" ? [list $setting 128] : "OK"}]
    }
    tailcall ::redis::send_to_server $id $method {*}$args
}

# The tests of MOVE need the empty database that this skipped test would leave.
rename test run_test

proc test {name args} {
    if {$name eq "COPY basic usage for stream-cgroups"} {
        r flushdb
    }
    # This test writes without waiting for its reader to block, which takes a round trip here.
    if {$name eq "Blocking XREAD: key type changed with SET"} {
        lset args 0 [string map {"r SET" "wait_for_blocked_client; r SET"} [lindex $args 0]]
    }
    # The tests of scripts run twice under the same names, first as functions.
    upvar 1 is_eval is_eval
    if {[info exists is_eval] && !$is_eval} {
        set name "With FCALL: $name"
    }
    tailcall run_test $name {*}$args
}
