#!/bin/sh
# Builds the adapter for NATS's file store as DIR/nats-adapter, from a copy of nats-server in DIR/source.
set -eu

version=2.15.4
here=$(cd "$(dirname "$0")" && pwd)
mkdir -p "${1:?usage: build.sh DIR}"
cd "$1"
export GOTOOLCHAIN=auto GOWORK=off

module=github.com/nats-io/nats-server/v2
original=$(go mod download -json "$module@v$version" | sed -n 's/.*"Dir": "\(.*\)",$/\1/p')
rm -rf source
cp -R "${original:?cannot download $module}" source
chmod -R u+w source
cp -R "$here/adapter" "$here/faultos" "$here/server" source

# The file store changes in two lines. Its file calls go through faultos, and a purge removes the old
# directory before it returns, so that each run makes the same calls in the same order.
store=server/filestore.go
sed -e "s|\"os\"\$|os \"$module/faultos\"|" \
  -e '/Remove the purged messages directory asynchronously/{n;s/go func/func/;}' \
  "$original/$store" >"source/$store"
if [ "$(diff "$original/$store" "source/$store" | grep -c '^>')" != 2 ]; then
  echo "build.sh: the edits do not fit $store of nats-server $version" >&2
  exit 1
fi

# Optimizing package server would take longer than it saves.
go -C source build -buildvcs=false -gcflags="$module/server=-N -l" -ldflags='-s -w' -o ../nats-adapter ./adapter
