# What the test commands share.

redis() {
    timeout --foreground 3 redis-cli -e -h redis "$@"
}

# Queues a new job, and notes its number if Redis confirms it. Otherwise it may still run.
submit() {
    script="local job = redis.call('INCR', KEYS[1]); redis.call('RPUSH', KEYS[2], job); return job"
    job=$(redis EVAL "$script" 2 jobs queue) && echo "$job" >>/tmp/accepted
}

# always MESSAGE DETAILS COMMAND.. and sometimes MESSAGE DETAILS COMMAND.. assert that the command succeeds.
always() { report always Always "$@"; }
sometimes() { report sometimes Sometimes "$@"; }

# Writes an assertion as one of Antithesis's JSON lines.
report() {
    kind="\"assert_type\": \"$1\", \"display_type\": \"$2\", \"must_hit\": true, \"hit\": true"
    text="\"id\": \"$3\", \"message\": \"$3\", \"details\": $4"
    location="{\"file\": \"$0\", \"function\": \"\", \"class\": \"\", \"begin_line\": 0, \"begin_column\": 0}"
    shift 4
    if "$@"; then condition=true; else condition=false; fi
    printf '{"antithesis_assert": {%s, %s, "condition": %s, "location": %s}}\n' \
        "$kind" "$text" "$condition" "$location" >>"${ANTITHESIS_OUTPUT_DIR:-/tmp}/sdk.jsonl"
}
