#!/bin/sh
# Starts as root, gives the data directory to the user that has the product's name, and runs the agent as that user.
set -e
[ -z "$LOCAL_CONFIG" ] || echo "$LOCAL_CONFIG" >"$CONFIG/local.json"
chown "$PRODUCT:$PRODUCT" "/$PRODUCT/data"
exec start-stop-daemon -S -p /none -c "$PRODUCT:$PRODUCT" -x "/bin/$PRODUCT" -- agent "$CONFIG_FLAG" "$CONFIG" "$@"
