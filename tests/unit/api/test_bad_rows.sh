#!/bin/sh
# test_bad_rows.sh COMPILER CORE: a row of operations.def compiles only if it is complete.
set -eu
compiler=$1 core=$2
scratch=$(mktemp -d)
trap 'rm -r "$scratch"' EXIT
mkdir "$scratch/api"
row='RK_OPERATION(TEST, 254, "queue", "test", SINCE(1), WRITE, ROUTE(TOPIC), PERMISSION(APP, TOPIC, LIMITED), AUDIT(NONE), ENGINES(MACHINE, NONE), (), ())'

# Compiles the table with the row, after the given sed command has edited the row.
compiles() {
    { echo "$row" | sed "$1"; cat "$core/api/operations.def"; } >"$scratch/api/operations.def"
    "$compiler" -fsyntax-only -Wextra -Werror -I"$scratch" -I"$core" "$core/api/table.c"
}

compiles ''
for edit in 's/254, //' 's/254/10/' 's/254/126/' 's/254/127/' 's/254/256/' \
    's/SINCE(1), //' 's/SINCE(1)/SINCE()/' \
    's/WRITE, //' 's/WRITE//' 's/ROUTE(TOPIC)//' 's/ROUTE(TOPIC)/ROUTE()/' 's/, LIMITED//' \
    's/APP//' 's/AUDIT(NONE), //' 's/AUDIT(NONE)/ROUTE(NONE)/' 's/MACHINE, NONE/MACHINE/'; do
    if compiles "$edit" 2>/dev/null; then
        echo "the row compiled after the edit $edit"
        exit 1
    fi
done
