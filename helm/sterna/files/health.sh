#!/bin/sh
# `helm test` without an account. The arguments are the host names of the pods.
set -u
: "${VOTERS:?}" "${SMTP_HOST:?}" "${SMTP_PORT=}" "${MAY_BE_BACKUP=}"

# Prints the first problem and fails, if there is one.
check() {
    voters=0
    for pod in "$@"; do
        metrics=$(timeout 5 wget -q -O - "http://$pod:8427/metrics") || { echo "$pod does not answer"; return 1; }
        has 'sterna_ready 1' || { echo "$pod is not ready"; return 1; }
        has 'sterna_bucket_unavailable 0' || { echo "$pod does not report a working bucket"; return 1; }
        if has 'sterna_raft_role.group="mail",role="(leader|follower)". 1'; then voters=$((voters + 1)); fi
    done
    [ "$voters" -ge "$VOTERS" ] || is_backup "$1" || { echo "only $voters of $VOTERS pods vote"; return 1; }
    [ -z "$SMTP_PORT" ] || greets || { echo "no greeting at $SMTP_HOST:$SMTP_PORT"; return 1; }
}

has() { echo "$metrics" | grep -Eqx "$1"; }

# After a switch, the values do not show which region has the voters.
is_backup() { [ -n "$MAY_BE_BACKUP" ] && ! timeout 5 wget -q -O /dev/null "http://$1:8427/health/primary" 2>/dev/null; }

# The input stays open, because nc would close the connection before the greeting.
greets() { sleep 3 | timeout 10 nc "$SMTP_HOST" "$SMTP_PORT" | grep -q '^220'; }

# New pods are ready some seconds before they vote.
deadline=$(($(date +%s) + 20))
until check "$@"; do
    [ "$(date +%s)" -lt "$deadline" ] || exit 1
    sleep 2
done
echo "All pods are ready, and $voters vote."
