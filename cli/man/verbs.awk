# Turn the help of concordctl into the sections VERBS, OPTIONS and EXIT STATUS.
# Input, escaped for roff: "verb NAME" and the help of that verb, for each verb;
# then "verb" and the general help. Each option is explained once. The file
# named by the variable `files` has the sections that precede EXIT STATUS.

function end_option() {
    if (option != "" && !(option in text)) {
        text[option] = help
        for (at = ++n_options; at > 1 && name_of[order[at - 1]] > long; at--)
            order[at] = order[at - 1]
        order[at] = option
        name_of[option] = long
    }
    option = ""
}

function end_verb() {
    end_option()
    if (names != "")
        print ".Pp\nOptions:" substr(names, 2) "."
    if (timeout != "")
        print timeout
    names = timeout = part = ""
}

BEGIN { print ".Sh VERBS" }
/^verb( |$)/ {
    end_verb()
    verb = substr($0, 6)
    gsub(/\\-/, "-", verb)
    if (verb != "")
        print ".Ss " verb
    line = 0
    next
}
{ line++ }
/^$/ { end_option(); part = ""; begins = 1; next }
/^(options|common options|login and TLS):$/ { part = "options"; next }
/^(example|exit codes):$/ { part = $1; next }
part == "options" && /^  \\-/ {
    end_option()
    option = help = substr($0, 3)
    sub(/  .*/, "", option)
    help = substr(help, length(option) + 1)
    sub(/^ +/, "", help)
    match(option, /\\-\\-[^ ]+/)
    long = substr(option, RSTART, RLENGTH)
    if (verb != "" && long !~ /help|output/)
        names = names ", " long
    next
}
part == "options" { sub(/^ +/, ""); help = help (help == "" ? "" : " ") $0; next }
part == "exit" { code = $1; sub(/^ *[0-9]+ +/, ""); codes = codes ".It " code "\n" $0 "\n"; next }
verb == "" || /^For login/ { next }
part == "example:" { print ".Pp\nExample:\n.Bd -literal -compact\n" $0 "\n.Ed"; next }
/^The default of \\-\\-timeout/ { timeout = $0; next }
/^usage: / { print ".Bd -literal\n  " substr($0, 8) "\n.Ed"; next }
{
    if (begins && line > 1)
        print ".Pp"
    begins = 0
    gsub(/\. /, ".\n")
    print
}
END {
    end_verb()
    print ".Sh OPTIONS\n.Bl -tag -width Ds"
    for (i = 1; i <= n_options; i++)
        print ".It \\fB" order[i] "\\fR\n" text[order[i]]
    print ".El"
    while ((getline row <files) > 0)
        print row
    print ".Sh EXIT STATUS\n.Bl -tag -width 4n -compact\n" codes ".El"
}
