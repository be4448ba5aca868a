#!/bin/bash
# Submits a job. A driver must exit with 0 even if a fault keeps it from its work.
exec 3<>/dev/tcp/broker/7000 && echo "put $SRANDOM" >&3 && read -r -t 1 -u 3
exit 0
