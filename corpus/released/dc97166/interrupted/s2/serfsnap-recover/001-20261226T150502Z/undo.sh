#!/bin/sh
# Puts back the files from before this recovery, and keeps the present ones here. Stop the agent first.
set -e
cd "$(dirname "$0")"
mv journal.json journal.undone
keep() { if [ -e "../../$1" ]; then mv "../../$1" "$2.undone"; fi; }
restore() { if [ -e "$2.bak" ]; then keep "$1" "$2"; mv "$2.bak" "../../$1"; fi; }
restore server/serf/snapshot server-serf-snapshot
restore server/raft server-raft
