#!/bin/sh
# Every #include names a header of the file's own layer or of one that its layer
# uses, as the calls of layer() in CMakeLists.txt say, and system headers that
# reach the outside world stay in the layers named here. Argument: the build.
# The files of the layers of the service use each other without a circle.
set -eu
files=$(find util raftlog snapshot persist node gateway dropin cli bench -name '*.[ch]' | sort)
# shellcheck disable=SC2086 # no file of the tree has a space in its name
awk -v parts="$1/parts.txt" '
    BEGIN {
        while ((getline line <parts) > 0)
            for (i = split(line, word, " "); i > 1; i--)
                layer_of[word[1] "/" word[i]] = word[1]
        # Files, sockets, time and threads: what the simulator replaces.
        n = split("fcntl unistd sys/stat sys/mman sys/uio sys/statvfs sys/vfs" \
                  " dirent time sys/time sys/socket sys/random netinet/in" \
                  " poll pthread", world, " ")
        for (i = 1; i <= n; i++)
            allowed[world[i] ".h"] = "util node/net node/daemon gateway dropin cli bench"
        allowed["time.h"] = allowed["pthread.h"] = allowed["unistd.h"] = \
            "util persist node/net node/daemon gateway dropin cli bench"
        allowed["pthread.h"] = allowed["pthread.h"] " node/rdb" # pthread_once
        allowed["sys/mman.h"] = allowed["sys/mman.h"] " node/script"
        allowed["lua.h"] = allowed["lauxlib.h"] = allowed["lualib.h"] = \
            "node/script"
        allowed["xxhash.h"] = "util"
        allowed["lz4.h"] = "util"
        allowed["lz4frame.h"] = "snapshot"
        allowed["uv.h"] = "node/net node/daemon gateway"
        allowed["hiredis/hiredis.h"] = "cli bench"
        allowed["histedit.h"] = "cli"
        allowed["zlib.h"] = allowed["csv.h"] = "cli"
        allowed["yajl/yajl_parse.h"] = "cli bench"
        allowed["raft.h"] = "node/wire node/replica"
    }
    function folder_of(path) {
        sub(/\/[^\/]*$/, "", path)
        return path in layer_of ? layer_of[path] : path
    }
    function complain(problem) {
        printf "%s:%d: %s\n", FILENAME, FNR, problem
        n_bad++
    }
    # Lowest first, so what a layer uses has been read already.
    FNR == NR {
        uses[$1] = " " $1 " "
        for (i = 2; i <= NF; i++)
            uses[$1] = uses[$1] uses[$i]
        next
    }
    FNR == 1 {
        n_files++
        me = folder_of(FILENAME)
        if (!(me in uses))
            complain("this folder is no layer: add it to CMakeLists.txt")
    }
    /^[ \t]*#[ \t]*include/ {
        n_includes++
        name = $0
        gsub(/^[^<"]*[<"]|[>"].*$/, "", name)
        if ($0 ~ /</) {
            part = me ~ /^(cli|bench)\// ? substr(me, 1, index(me, "/") - 1) : me
            if (name in allowed && !index(" " allowed[name] " ", " " part " "))
                complain("<" name "> is only for " allowed[name])
        } else if (!index(uses[me], " " folder_of(name) " "))
            complain(me " does not use the layer of \"" name "\"")
    }
    /[^_a-z](fsync|fdatasync)\(/ && me != "util" && me !~ /^bench/ {
        complain("only util/ may sync files: use util/file.h")
    }
    END {
        printf "%d includes of %d files checked, %d wrong\n", n_includes,
               n_files, n_bad
        # Too little work is no pass.
        exit n_bad > 0 || n_files < 100 || n_includes < 500
    }' "$1/layers.txt" $files

# Print "user used" for each symbol that one object file of these folders takes from another.
uses() { # build, folders
    build=$1
    shift
    for folder; do
        nm -A -P -g "$build/lib$(echo "$folder" | tr / _).a" | sed "s|^.*\[|$folder/|; s|\.o\]:||"
    done | awk '
        $3 == "U" { users[$2] = users[$2] " " $1 }
        $3 ~ /^[TDRB]$/ { defined[$2] = $1 }
        END {
            for (symbol in defined)
                for (i = split(users[symbol], user, " "); i > 0; i--)
                    print user[i], defined[symbol]
        }' | sort -u
}
# The same for each header that includes another, since headers have inline functions.
includes() { # folders
    grep -r --include '*.h' '^#include "' "$@" | sed 's/:#include "/ /; s/"$//'
}
service='node/session node/report node/client node/admin node/link node/service'
# shellcheck disable=SC2086 # a list
pairs=$(uses "$1" $service && includes $service gateway/logic)
n_pairs=$(echo "$pairs" | grep -c '\.c$' || :)
if ! echo "$pairs" | tsort >/dev/null; then
    echo "these files use each other in a circle: see node/service/README.md"
    exit 1
fi
echo "$n_pairs uses between the files of the service checked, no circle"
[ "$n_pairs" -ge 100 ] # too little work is no pass

# The parts of a layer call only earlier parts. An archive knows its files without their folders.
while read -r layer parts; do
    {
        rank=0
        for part in . $parts; do
            for file in "$layer/$part"/*.c; do echo "$layer/${file##*/} $rank $layer/$part"; done
            rank=$((rank + 1))
        done
        uses "$1" "$layer"
    } | awk -v layer="$layer" '
        NF == 3 && $1 in rank { print $1 ": two parts have a file of this name"; n_bad++ }
        NF == 3 { rank[$1] = $2; part[$1] = $3; next }
        rank[$1] < rank[$2] {
            printf "%s in %s calls %s in the later part %s\n", $1, part[$1], $2, part[$2]
            n_bad++
        }
        { n_uses++ }
        END {
            printf "%d uses within %s checked, %d wrong\n", n_uses, layer, n_bad
            exit n_bad > 0 || n_uses < 20 # too little work is no pass
        }'
done <"$1/parts.txt"

# A file of the gateway's logic calls only files before it in the table of its README.
uses "$1" gateway/logic | sed 's|gateway/logic/||g; s|\.c||g' | awk '
    FNR == NR {
        is_table = /^## / ? $2 == "Layers" : is_table
        if (is_table && split($0, cell, "|") > 2)
            for (i = 2; i <= split(cell[2], word, "`"); i += 2)
                rank[word[i]] = ++n_files
        next
    }
    !($2 in rank) || !($1 in rank) || rank[$1] <= rank[$2] {
        printf "gateway/logic/%s.c calls %s.c, which gateway/README.md does not list before it\n", $1, $2
        n_bad++
    }
    END {
        printf "%d uses between the files of the gateway checked, %d wrong\n", FNR, n_bad
        exit n_bad > 0 || FNR < 50 # too little work is no pass
    }' gateway/README.md -

# The code that orders requests reaches a command with a handler only through it.
handled=$(grep -o '\[COMMAND_CODE_[A-Z_]*\]' node/service/submit.c | tr -d '[]')
if grep -n -w -F "$handled" node/session/reply.c node/session/advance.c; then
    echo "these commands have a handler: use a callback of node/session/handler.h"
    exit 1
fi
