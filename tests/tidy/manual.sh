#!/bin/sh
# The manual stays short: each page of docs/ has a budget of words, except the
# generated COMMANDS.md. It also has an action for each alert.
set -eu
WORDS_MAX=25000 # of all budgets together
# The pages of one line share a budget.
BUDGETS='1300 ACCESS.md TLS.md
900 APPLICATIONS.md
1250 BACKUP.md
1600 BENCHMARKS.md MEASURING.md
1000 CLIENTS.md
1400 CONCORDCTL.md
600 CONFIGURATION.md
1200 CONTAINERS.md
1400 DEPLOYMENT.md
1800 DIFFERENCES.md
700 EMBEDDING.md
1000 GATEWAY.md
900 GUARANTEES.md
700 LIMITS.md
1100 MIGRATION.md
1000 MONITORING.md
1200 ONCE.md REVISIONS.md
700 PRODUCTION.md
1300 RECOVERY.md
1800 TROUBLESHOOTING.md
1200 TUTORIAL.md
700 UPGRADING.md'

n_words=0 n_allowed=0 n_problems=0
problem() {
    echo "$1"
    n_problems=$((n_problems + 1))
}

cd docs
while read -r budget pages; do
    # shellcheck disable=SC2086 # several pages
    text=$(cat $pages)
    n=$(printf '%s\n' "$text" | LC_ALL=C.UTF-8 wc -w)
    [ "$n" -le "$budget" ] ||
        problem "$pages: $n words exceed $budget; delete a case, or move it next to its code"
    n_words=$((n_words + n)) n_allowed=$((n_allowed + budget))
done <<END
$BUDGETS
END
[ "$n_allowed" -le $WORDS_MAX ] || problem "the budgets allow $n_allowed words, above $WORDS_MAX"

pages=$(find . -name '*.md' ! -path ./COMMANDS.md -printf '%P\n')
for page in $pages; do
    echo "$BUDGETS" | grep -qF " $page" || problem "$page has no budget"
done

alerts=$(sed -n 's/.*- alert: \(ConcordKV\)\{0,1\}//p' ../monitoring/alerts.yml)
for alert in ${alerts:?none were found}; do
    grep -q "^|[^|]*\`$alert\`[^|]*| [A-Z[]" MONITORING.md ||
        problem "MONITORING.md has no action for the alert $alert"
done

echo "$n_words of $n_allowed words, $n_problems problems"
[ "$n_problems" = 0 ]
