#!/bin/sh
# Builds the adapter for NATS's file store as DIR/nats-adapter, from a copy of nats-server in DIR/source.
set -eu

version=2.15.4
here=$(cd "$(dirname "$0")" && pwd)
mkdir -p "${1:?usage: build.sh DIR}"
cd "$1"
export GOWORK=off

module=github.com/nats-io/nats-server/v2
original=$(go mod download -json "$module@v$version" | sed -n 's/.*"Dir": "\(.*\)",$/\1/p')
rm -rf source
cp -R "${original:?cannot download $module}" source
chmod -R u+w source
cp -R "$here/adapter" "$here/server" source

# Optimizing package server would take longer than it saves.
go -C source build -buildvcs=false -gcflags="$module/server=-N -l" -ldflags='-s -w' -o ../nats-adapter ./adapter
