#!/bin/bash
# Notes a row once its commit has returned. No fault hits the working directory of these commands.
id=$SRANDOM
if psql -Xq -c "INSERT INTO commits VALUES ($id)"; then echo "$id" >>committed; fi
