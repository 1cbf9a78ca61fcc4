# Runs one unit of Redis' test suite for redis_suite.sh, in the folder above the
# suite's tests/. The files of the suite and the bodies of its tests stay as they
# are; this replaces the process that would collect their results.
#
#   tclsh redis_suite.tcl UNIT [OPTION OF THE SUITE...]
#
# Prints a line "@STATUS TEXT" for each event: testing, ok, err, skip, ignore, done,
# or setup for an error outside of a test.

proc report {fd status text {elapsed 0}} {
    puts "@$status [string range [string map {\n { | } \r {}} $text] 0 399]"
    flush stdout
    # A failed test may leave its connection in MULTI, or with unread replies.
    if {$status in {err setup}} {
        catch reconnect
    }
}

# Evaluate a script so that an error outside of a test ends only its statement.
proc each_statement {script} {
    set statement ""
    foreach line [split $script \n] {
        append statement $line \n
        if {![info complete $statement]} continue
        set tags $::tags
        if {[catch {uplevel 1 $statement} problem] == 1} {
            set ::tags $tags
            report "" setup "outside of a test: $problem"
        }
        set statement ""
    }
}

# The unit of scripts runs twice; the round with is_eval 0 uses FUNCTION LOAD.
proc start_block {options script} {
    upvar 1 is_eval is_eval
    if {![info exists is_eval] || $is_eval} {
        uplevel 1 [list suite_start_server $options [list each_statement $script]]
    }
}

# The suite reads ::client when it has defined all its procedures.
proc take_over {unit args} {
    trace remove variable ::client read [list take_over $unit]
    rename start_server suite_start_server
    interp alias {} start_server {} start_block
    interp alias {} send_data_packet {} report
    set ::test_server_fd ""
    proc test_client_main {port} [list execute_test_file unit/$unit]
}

trace add variable ::client read [list take_over [lindex $argv 0]]
set argv [concat [lrange $argv 1 end] --client 0]
source tests/test_helper.tcl
