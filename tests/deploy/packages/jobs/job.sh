#!/bin/sh
# The main job with the tool: a lock, a message and a cache entry.
set -eu
rukun lock run installed -- rukun queue publish tool '{"to":"you"}' >/dev/null
[ "$(rukun queue run tool --limit 1 -- cat)" = '{"to":"you"}' ]
rukun cache put tool 1
[ "$(rukun cache get tool)" = 1 ]
echo "tool done"
