#!/bin/sh
# Print a manual page in mdoc. Arguments: the program, the section, a description.
# The verbs and options come from --help. The sections before them are in
# man/NAME-head.mdoc, and those after them in man/NAME.mdoc. A program without
# these files gets its help as it is.
set -eu
program=$1
name=${1##*/}
here=$(dirname -- "$0")

# A cross build sets EMULATOR.
run() { ${EMULATOR:-} "$program" "$@"; }

escape() {
    sed "s/\\\\/\\\\e/g; s/^[.']/\\\\\&&/; s/-/\\\\-/g"
}

verbs() {
    run --help | sed -n '/^common options/q; s/^  \([a-z][a-z -]*[a-z]\)  .*/\1/p'
}

# The help of each verb, after a line "verb NAME".
help_of_verbs() {
    verbs | while read -r verb; do
        echo "verb $verb"
        # shellcheck disable=SC2086 # a verb can have two words
        run $verb --help
    done
}

cat <<END
.Dd December 17, 2026
.Dt $(echo "$name" | tr '[:lower:]' '[:upper:]') $2
.Os
.Sh NAME
.Nm $name
.Nd $3
END
if [ "$name" = concordctl ]; then
    cat "$here/man/concordctl-head.mdoc"
    { help_of_verbs && echo verb && run --help; } | escape |
        awk -v files="$here/man/concordctl-files.mdoc" -f "$here/man/verbs.awk"
elif [ -f "$here/man/$name-head.mdoc" ]; then
    cat "$here/man/$name-head.mdoc"
    run --help | escape | awk -f "$here/man/options.awk"
else
    printf '.Sh DESCRIPTION\n.Bd -literal\n'
    run --help | escape | sed 's/^$/\\\&/'
    echo .Ed
fi
[ ! -f "$here/man/$name.mdoc" ] || cat "$here/man/$name.mdoc"
