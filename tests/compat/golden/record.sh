#!/usr/bin/env bash
# Records what this release writes: tests/compat/golden/record.sh [VERSION]. Only for a version that
# is not released yet; docs/internals/releasing.md says when.
set -euo pipefail

root=$(cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../../.." && pwd)
version=${1:-$(sed -n 's/^project(rukun VERSION \([0-9.]*\).*/\1/p' "$root/CMakeLists.txt")}
build=${RUKUN_BUILD:-$root/build/release}
folder=$root/tests/compat/golden/$version

die() { printf 'record: %s\n' "$*" >&2; exit 1; }

[[ $version =~ ^[0-9]+\.[0-9]+\.[0-9]+$ ]] || die "which version? $version is none"
if ! grep -qxF "## $version (unreleased)" "$root/CHANGELOG.md"; then
    die "CHANGELOG.md does not list $version as unreleased, so its recordings must not change"
fi
[[ -d $build ]] || cmake -S "$root" -B "$build" -G Ninja
ninja -C "$build" golden_record golden_test
fresh=$(mktemp -d)
trap 'rm -rf "$fresh"' EXIT
"$build/tests/compat/golden/golden_record" "$fresh/files"
mkdir -p "$folder"
cp "$fresh"/files/* "$folder/"
"$build/tests/compat/golden/golden_test"
