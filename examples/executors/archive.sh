#!/bin/sh
# A custom executor that archives a directory, declared in archive.json. Requires jq.
set -eu

start=$(cat)
option() { printf '%s' "$start" | jq -r ".options.$1"; }

directory=$(option directory)
archive=$(option archive)
part="$archive.part"

# Cancelling a run sends SIGTERM to this script and to tar. Remove the partial archive.
trap 'rm -f "$part"' EXIT
trap 'exit 1' TERM

# Let the shell create the file. tar would leave that to gzip, which might do it after the cleanup.
case $(option compression) in
  gzip) tar -czf - -C "$directory" . >"$part" ;;
  none) tar -cf - -C "$directory" . >"$part" ;;
esac
mv "$part" "$archive"

# Lines that are not protocol messages become the run's output.
ls -l "$archive"
jq -nc --arg file "$archive" --argjson bytes "$(wc -c < "$archive")" \
  '{type: "result", value: {file: $file, bytes: $bytes}}'
