#!/bin/sh
# The manual has an action for each alert.
set -eu
n_problems=0
alerts=$(sed -n 's/.*- alert: \(ConcordKV\)\{0,1\}//p' monitoring/alerts.yml)
for alert in ${alerts:?none were found}; do
    if ! grep -q "^|[^|]*\`$alert\`[^|]*| [A-Z[]" docs/MONITORING.md; then
        echo "docs/MONITORING.md has no action for the alert $alert"
        n_problems=$((n_problems + 1))
    fi
done
echo "$n_problems problems"
[ "$n_problems" = 0 ]
