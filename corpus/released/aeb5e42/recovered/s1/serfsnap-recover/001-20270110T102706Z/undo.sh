#!/bin/sh
# Puts back the files from before this recovery, and keeps the present ones here.
tool=/usr/local/bin/serfsnap
if [ ! -x "$tool" ] && ! tool=$(command -v serfsnap); then
    echo "undo.sh: serfsnap is not on the PATH; install it, and run this again; nothing was changed" >&2
    exit 2
fi
flag=
for word do
    case $word in
        --assume-stopped) flag=$word ;;
        */undo.sh) ;;
        *) echo "usage: sh undo.sh [--assume-stopped]" >&2; exit 2 ;;
    esac
done
# The pattern */undo.sh can name several recoveries. The newest is the last, and is undone first.
set -- "$0" "$@"
number=$#
while [ "$number" -gt 0 ]; do
    eval "word=\${$number}"
    number=$((number - 1))
    [ "$word" = "$flag" ] || "$tool" recover --yes $flag --undo="$(dirname -- "$word")" || exit
done
