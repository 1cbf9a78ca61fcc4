#!/bin/sh
# In the folders checked below, a struct is changed only by the file that
# it is named after: struct driver by driver.c, struct voting_log_end by
# voting.c. Checked are changes through the struct that contains it, such as
# r->driver.tick_ms = now.
set -eu
check() { # folder, header of the containing struct
    awk -v folder="$1" -v files="$(cd "$1" && echo ./*.c)" '
        FNR == NR { # "    struct driver driver;"
            if ($1 == "struct" && $3 ~ /^[a-z_]+;$/) {
                name = $2
                while (name != "" && !index(files " ", "./" name ".c "))
                    if (!sub(/_[a-z]*$/, "", name))
                        name = ""
                # Options and counters of the whole folder have no single owner.
                if (name != "" && name != "replica" && name != "raftlog")
                    owner[substr($3, 1, length($3) - 1)] = name
            }
            next
        }
        FNR == 1 {
            file = FILENAME
            gsub(/.*\/|\.c$/, "", file)
        }
        {
            line = $0
            while (match(line, /->[a-z_]+\.[a-z_.]+( [-+]?= |\+\+|--)/)) {
                member = substr(line, RSTART + 2, RLENGTH - 2)
                sub(/\..*/, "", member)
                if (member in owner) {
                    n++
                    if (owner[member] != file) {
                        printf "%s:%d: only %s.c changes %s\n", FILENAME, FNR,
                               owner[member], member
                        n_bad++
                    }
                }
                line = substr(line, RSTART + RLENGTH)
            }
        }
        END {
            printf "%s: %d changes checked, %d wrong\n", folder, n, n_bad
            exit n_bad > 0 || n < 5 # too little work is no pass
        }' "$1/$2" "$1"/*.c
}
check node/replica state.h
check node/leader private.h
if grep -rn '#include "node/replica/' node/leader |
    grep -vE '/(replica|writer|batch_delay|cluster_time)\.h"'; then
    echo 'node/leader must not see the state of the replica: extend writer.h'
    exit 1
fi
check node/snapshots private.h
check raftlog internal.h

# In the layers of the service and in the gateway's logic, a struct is changed only by the
# file that defines it, or by the source of that header. Checked are all assignments and
# increments through a pointer, and the calls that change their first argument; the types
# come from the declarations. The counters and options have a header without a source, and
# so no owner. Nothing may change the members that state.h itself adds.
# shellcheck disable=SC2016 # a program of awk
program='
    function complain(problem) {
        printf "%s:%d: %s\n", FILENAME, FNR, problem
        n_bad++
    }
    # Record the names in "struct type a, *b" as types[prefix name].
    function declare(text, types, prefix,    word, n, i) {
        while (match(text, /struct [a-z_0-9]+,? \**[a-z_0-9]+(, \**[a-z_0-9]+[,;])*/)) {
            n = split(substr(text, RSTART, RLENGTH), word, /[ ,;*]+/)
            text = substr(text, RSTART + RLENGTH)
            for (i = 3; i <= n; i++)
                types[prefix word[i]] = word[2]
        }
    }
    # path: such as client_of(session)->login.as
    function check(path,    part, n, i, type, changed) {
        if (path !~ /->/)
            return # a local variable
        gsub(/\([^()]*\)|\[[^]]*\]/, "", path)
        n = split(path, part, /->|\./)
        type = part[1] in variable ? variable[part[1]] : result[part[1]]
        if (type == "")
            complain("the type of " part[1] " is unknown: declare it as struct NAME *")
        for (i = 2; i <= n && type in owner; i++) {
            changed = type
            type = field[type " " part[i]]
        }
        if (changed == "" || !index(files "gateway/logic/state.c ", " " owner[changed] ".c "))
            return
        n_checked++
        if (owner[changed] != stem)
            complain("only the source of " owner[changed] ".h may change struct " changed)
    }
    FNR == 1 {
        stem = substr(FILENAME, 1, length(FILENAME) - 2)
        sub(/\/request_(attached|read|time)$/, "/request", stem) # one header for four sources
        sub(/\/forward_(send|answer)$/, "/forward", stem)
        split("", variable)
    }
    pass == 1 {
        if (/^struct [a-z_]+ \{/)
            owner[inside = $2] = stem
        else if (/^}/)
            inside = ""
        else if (inside != "")
            declare($0, field, inside " ")
        else if (/^[a-z]/)
            declare($0, result, "")
        next
    }
    {
        declare(/^[a-z]/ ? substr($0, index($0, "(") + 1) : $0, variable, "")
        line = $0
        while (match(line, /[a-z_0-9]+(\([^()]*\))?((->|\.)[a-z_0-9]+(\[[^]]*\])?)+/)) {
            before = substr(line, 1, RSTART - 1)
            path = substr(line, RSTART, RLENGTH)
            line = substr(line, RSTART + RLENGTH)
            if (line ~ /^( [-+*\/|&]?=( |$)|\+\+|--)/ ||
                before ~ "([+][+]|--|(" changers ")[(]&)$")
                check(path)
        }
    }
    END {
        printf "%s: %d changes checked, %d wrong\n", name, n_checked, n_bad
        exit n_bad > 0 || n_checked < 200 # too little work is no pass
    }'
check_by_header() { # name, pattern of the functions that change, files
    name=$1 changers=$2
    shift 2
    awk -v name="$name" -v changers="$changers" -v files=" $* " "$program" pass=1 "$@" pass=2 "$@"
}
lists='list_(insert|append|prepend|remove|pop)'
check_by_header 'the service' "$lists" node/session/*.[ch] node/report/*.[ch] node/client/*.[ch] \
    node/client/*/*.[ch] node/admin/*.[ch] node/link/*.[ch] node/service/*.[ch]
check_by_header 'the gateway' "$lists|table_(add|remove)|resp_(array|bulk|parse)|\
buffer_(append|clear|close|consume|init|move|printf|reserve|shrink|truncate)" gateway/logic/*.[ch]
