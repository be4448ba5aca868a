#!/bin/sh
set -e
: >committed
psql -Xq -c "CREATE TABLE commits (id bigint)"
