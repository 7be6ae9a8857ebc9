#!/bin/sh
# Stands in for `kubectl`: gives its command line to the test, and runs the shell code of the answer.
set -e
: >"$CALLS/input"
case " $* " in *" -f - "*) cat >"$CALLS/input" ;; esac
printf '%s\0' "$@" >"$CALLS/call.new"
mv "$CALLS/call.new" "$CALLS/call"
answer=$(timeout 300 cat "$CALLS/answer")
eval "${answer:-exit 1}"
