# Turn the help of a program without verbs into the sections OPTIONS and EXIT STATUS.
# Input: that help, escaped for roff. A line such as "Memory:" begins a group of options.
# The usage and the examples are left out, because man/NAME-head.mdoc has its own.

function end_list() {
    if (in_list)
        print ".El"
    in_list = 0
}

function begin_item(width, tag) {
    if (!in_list) {
        if (title != ".Ss Options")
            print title
        print ".Bl -tag -width " width
    }
    in_list = 1
    print ".It " tag
}

function put(text) {
    gsub(/\. /, ".\n", text)
    if (text != "")
        print text
}

BEGIN { print ".Sh OPTIONS" }
/^$/ { end_list(); part = ""; next }
/^[A-Za-z].*:$/ && !/^[Ee]xample/ {
    part = /^exit codes/ ? "exit" : "options"
    title = toupper(substr($0, 1, 1)) substr($0, 2, length($0) - 2)
    title = part == "exit" ? ".Sh EXIT STATUS" : ".Ss " title
    next
}
part == "exit" && /^  [0-9]/ { begin_item("4n", $1); sub(/^ *[0-9]+ +/, ""); put($0); next }
part == "options" && /^  \\-/ {
    tag = text = substr($0, 3)
    sub(/  .*/, "", tag)
    text = substr(text, length(tag) + 1)
    sub(/^ +/, "", text)
    begin_item("Ds", "\\fB" tag "\\fR")
    put(text)
    next
}
in_list { sub(/^ +/, ""); put($0) }
END { end_list() }
