#!/bin/bash
# The manager of one release. It creates the passwords, begins or restores the
# cluster, and replaces outdated nodes. The cluster serves without it.
#
# It can be killed at any time, because the ConfigMap NAME-state has the phase:
#   (none)               empty nodes wait, because they have --join
#   founding, restoring  nodes start without --join, and with a private password
#   opening              the nodes that have that password are restarted
#   open                 only a restore into empty nodes leaves this phase
# So no client can write, and no backup can begin, before a restore is complete or
# while a node could begin another cluster. `helm uninstall` keeps the state with the
# volumes. It deletes NAME-install, so a new installation without volumes can begin.
#
# A rolling update of Kubernetes would stop a pod even while another one is down,
# and it ignores the disruption budget.
set -u
account=/var/run/secrets/kubernetes.io/serviceaccount
objects=/api/v1/namespaces/${NAMESPACE:?}
mapfile -t pods < <(seq -f "${NAME:?}-%g" $((${REPLICAS:?} - 1)) -1 0)
reported=
advice=

# End a round that has not reached its goal, and log each new reason.
pending() {
    [ "$*$advice" = "$reported" ] || echo "$*$advice"
    reported=$*$advice
    return 1
}

# api METHOD PATH [JSON]: print the reply of Kubernetes. The image has no curl.
api() {
    local host=$KUBERNETES_SERVICE_HOST body=${3:-} type=json verify reply
    [ "$1" != PATCH ] || type=merge-patch+json
    verify=(-verify_hostname "$host")
    [[ ! $host =~ :|^[0-9.]+$ ]] || verify=(-verify_ip "$host")
    [[ $host != *:* ]] || host=[$host]
    reply=$({
        printf '%s\r\n' "$1 $2 HTTP/1.0" "Host: $host" "Content-Length: ${#body}" \
            "Content-Type: application/$type" "Authorization: Bearer $(<$account/token)" ""
        printf %s "$body"
    } | timeout 20 openssl s_client -quiet -verify_quiet -verify_return_error "${verify[@]}" \
        -CAfile $account/ca.crt -no-CApath -no-CAstore \
        -connect "$host:$KUBERNETES_SERVICE_PORT" 2>/var/tmp/errors; echo .)
    # Only a complete object ends with a newline; the period preserves it.
    [[ $reply == HTTP/1.?\ 2*$'}\n.' ]] && echo "$reply" && return
    echo "cannot $1 $2: ${reply%%$'\r'*} $(grep -o '"message":.*' <<<"$reply")" >&2
    [ "$reply" != . ] || cat /var/tmp/errors >&2
    return 1
}

# field NAME JSON: print the first string or number of that name.
field() { [[ $2 =~ \"$1\":\"?([^\",\}]*) ]] && echo "${BASH_REMATCH[1]}"; }
store() { api PATCH "$objects/$1" "{\"data\":{$2}}" >/dev/null; }
enter() { store "configmaps/$NAME-state" "\"phase\":\"$1\"${2:+,$2}" && pending "phase: $1"; }
restart() { api DELETE "$objects/pods/$1" >/dev/null && pending "restarting $1"; }

# secret NAME KEY: print the requested, else the present, else a new value.
secret() {
    local object present value
    object=$(api GET "$objects/secrets/$1") || return
    present=$(field "$2" "$object")
    value=$(field "requested-$2" "$object") ||
        value=${present:-$(openssl rand -hex 32 | tr -d '\n' | base64 -w0)}
    [ "$value" = "$present" ] || store "secrets/$1" "\"$2\":\"$value\"" || return
    base64 -d <<<"$value"
}

# The status page needs no login, so it works while the password or TLS changes.
# The proxy of a service mesh accepts the connection even if the node is down.
status() {
    local page request='GET /status.json HTTP/1.1\r\nHost: %s:8379\r\nConnection: close\r\n\r\n'
    # shellcheck disable=SC2016
    page=$(timeout 5 bash -c 'exec 3<>"/dev/tcp/$0/8379" && printf "$1" "$0" >&3 && cat <&3' \
        "$1.${DOMAIN:?}" "$request" 2>/dev/null) && [[ $page == HTTP/1.?\ 200* ]] && echo "$page"
}
log_in() { concordctl exec --direct --timeout 2 --endpoints "$1.$DOMAIN:6379" PING 2>&1; }
is_empty() { [[ $(status "$1") == *'"share":""'* ]]; }
is_ready() { [[ ${specs[$1]} =~ '"type":"Ready"'[^}]*'"status":"True"' ]]; }
is_leaving() { [[ ${specs[$1]} == *'"deletionTimestamp":"'* ]]; }
is_down() { ! is_ready "$1" && { ! status "$1" >/dev/null || is_empty "$1"; }; }
is_outdated() { [ "$(field controller-revision-hash "${specs[$1]}")" != "$revision" ]; }
runs_if_updated() { is_outdated "$1" || is_stuck "$1" || status "$1" >/dev/null; }

# Whether a pod is still there a minute after its grace period, as on a dead machine.
# The manager never forces the deletion: a machine that is only cut off still runs the node.
is_stuck() {
    local end
    end=$(field deletionTimestamp "${specs[$1]}") && ((EPOCHSECONDS > $(date -d "$end" +%s) + 60))
}

# Whether a pod is an up-to-date voter, in a cluster with one member for each pod.
is_voter() {
    local page own="\"address\":\"$1\\.[^\"]*\",\"role\":\"(leader|follower)\""
    is_ready "$1" && ! is_leaving "$1" && page=$(status "$1") &&
        [[ $(field state "$page") == ready && $page =~ $own ]] &&
        [ "$(grep -o '"role":' <<<"$page" | wc -l)" = "$REPLICAS" ]
}

# all TEST [EXCEPTION]: test the pods; $failed is the first that fails.
all() {
    for failed in "${pods[@]}"; do
        [ "$failed" = "${2:-}" ] || "$1" "$failed" || return
    done
}

# Replace one outdated pod if that is safe. Succeeds if no pod is outdated.
update() {
    local set revision pod reason=
    set=$(api GET "/apis/apps/v1/namespaces/$NAMESPACE/statefulsets/$NAME") || return
    [ "$(field generation "$set")" = "$(field observedGeneration "$set")" ] || return
    revision=$(field updateRevision "$set") || return
    for pod in "${pods[@]}"; do
        is_outdated "$pod" || continue
        if is_leaving "$pod"; then
            reason="waiting for $pod to stop"
        elif is_down "$pod" && all runs_if_updated; then
            restart "$pod" # The update may repair it, and has broken no other pod.
            return
        elif all is_voter "$pod"; then
            # An eviction obeys the budget, so it cannot coincide with a drain.
            api POST "$objects/pods/$pod/eviction" '{"apiVersion":"policy/v1",
                "kind":"Eviction","metadata":{"name":"'"$pod"'"}}' >/dev/null &&
                pending "updating $pod"
            return
        fi
        reason=${reason:-"the update waits until $failed is a ready voter among $REPLICAS members"}
    done
    [ -z "$reason" ] || pending "$reason"
}

begin() {
    local pod
    for pod in "${pods[@]}"; do
        [[ $(log_in "$pod") != *WRONGPASS* ]] || restart "$pod"
    done
    concordctl wait-healthy --nodes "$REPLICAS" --timeout 5 || return
    if [ -z "$RESTORE_FROM" ]; then
        [ "$1" = founding ] || pending "the restore is incomplete: set restore.from again" || return
    # DBSIZE fails during a restore, so keys show that a killed manager had finished.
    elif ! concordctl exec DBSIZE &>/dev/null || ! concordctl exec INFO keyspace | grep -q keys=; then
        concordctl restore "$RESTORE_FROM" --online ${RESTORE_AT:+--at "$RESTORE_AT"} ||
            { echo "the restore has failed; retrying in 60 s"; sleep 60; return 1; }
    fi
    enter opening "\"restored\":\"$RESTORE_ID\""
}

open() {
    local pod
    for pod in "${pods[@]}"; do
        ! log_in "$pod" >/dev/null || restart "$pod"
    done
    all is_open && enter open
}
is_open() { [[ $(log_in "$1") == *WRONGPASS* ]]; }

round() {
    local -A specs
    local state install phase pod machine
    advice=
    [ -z "$PASSWORD_SECRET" ] || secret "$PASSWORD_SECRET" password >/dev/null || return
    secret "$NAME-nodes" cluster-secret >/dev/null || return
    CONCORDKV_PASSWORD=$(secret "$NAME-nodes" setup-password) || return
    export CONCORDKV_PASSWORD
    state=$(api GET "$objects/configmaps/$NAME-state") || return
    install=$(api GET "$objects/configmaps/$NAME-install") || return
    phase=$(field phase "$state")
    for pod in "${pods[@]}"; do
        specs[$pod]=$(api GET "$objects/pods/$pod") || return
        is_stuck "$pod" || continue
        machine=$(field nodeName "${specs[$pod]}")
        advice+=$'\n'"$pod does not stop; if its machine is powered off, run: kubectl taint node"
        advice+=" $machine node.kubernetes.io/out-of-service=nodeshutdown:NoExecute"
    done
    update || return
    if [[ $phase == founding || $phase == restoring ]]; then
        begin "$phase"
    elif [ "$phase" = opening ]; then
        open
    elif ! field checked "$install" >/dev/null; then
        all status >/dev/null || pending "waiting until $failed runs" || return
        ! all is_empty || store "configmaps/$NAME-state" '"phase":"","restored":""' || return
        store "configmaps/$NAME-install" '"checked":"yes"' && pending "all nodes run"
    elif [ "$RESTORE_ID" != "$(field restored "$state")" ]; then
        [ -n "$RESTORE_ID" ] || enter "$phase" '"restored":""' || return
        all is_empty || pending "the restore waits until $failed runs with an empty volume" || return
        enter restoring "\"attempt\":\"$EPOCHSECONDS\""
    elif all is_empty; then
        [ -z "$phase" ] || pending "all volumes are empty: set restore.from, or clear it and set it again" || return
        enter founding
    elif ! all is_voter; then
        pending "waiting until $failed is a ready voter among $REPLICAS members"
    elif [ -z "$phase" ]; then
        enter open # The volumes are older than the state.
    fi
}

hash openssl || exit
trap exit TERM
while :; do
    if round; then
        pending "all nodes are ready and up to date"
        touch /var/tmp/ready
        sleep 10
    else
        rm -f /var/tmp/ready
        sleep 1
    fi
done
