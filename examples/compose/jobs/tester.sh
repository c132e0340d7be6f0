#!/bin/sh
# Compose starts the tester once the services are healthy. It stays up for the test commands.
echo '{"antithesis_setup": {"status": "complete", "details": null}}' >>"${ANTITHESIS_OUTPUT_DIR:-/tmp}/sdk.jsonl"
exec sleep infinity
