#!/bin/bash
set -euo pipefail
psql -XAt -c "SELECT id FROM commits" >found
lost=$(grep -cvxFf found committed || true)
[ "$lost" = 0 ] && holds=true || holds=false
echo "{\"antithesis_assert\": {\"assert_type\": \"always\", \"message\": \"no commit is lost\", \"condition\": $holds," \
    "\"details\": {\"lost\": $lost}}}" >>"$ANTITHESIS_OUTPUT_DIR/sdk.jsonl"
