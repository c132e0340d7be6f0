// A leader copies a log to two followers, and a controller replaces it by the longest log of a majority.
// Bug: a restart cuts the log back to the last commit that the replica heard of, which can be one behind.
#include "common.h"

enum { COPY = FIRST_OWN_KIND, COPIED, LENGTH };

static int log_file;
static struct {
    long length, committed;
} state;

static int elect(int failed, long acknowledged) {
    for (int first = failed % 3 + 1;; first = first % 3 + 1) {
        int second = first % 3 + 1;
        long first_length = call(first, (Message){.kind = LENGTH});
        long second_length = call(second, (Message){.kind = LENGTH});
        if (first_length < 0 || second_length < 0) continue;
        say("election: %ld acknowledged, replicas have %ld and %ld", acknowledged, first_length, second_length);
        assert(first_length >= acknowledged || second_length >= acknowledged);
        return first_length >= second_length ? first : second;
    }
}

static _Noreturn void control(void) {
    int leader = 1;
    for (long acknowledged = 0;; sleep_ms(40)) {
        if (call(leader, (Message){.kind = PUT, .value = acknowledged + 1}) > 0) acknowledged++;
        else leader = elect(leader, acknowledged);
    }
}

static void advance(long length, long committed) {
    if (length > state.length) state.length = length;
    if (committed > state.committed) state.committed = committed;
    write_at(log_file, &state, sizeof state, 0);
    sync_file(log_file);
}

static void replicate(long length) {
    advance(length, 0);
    for (int host = 1; host <= 3; host++)
        if (host != self) post(host, (Message){.kind = COPY, .value = length, .extra = state.committed});
}

int main(int argc, char **argv) {
    start(argc, argv);
    if (is_judge) control();
    log_file = open_file("log", 0);
    read_at(log_file, &state, sizeof state, 0);
    if (broken) state.length = state.committed;
    say("recovered %ld records", state.length);
    Message pending = {0};
    for (Message message; receive(&message, FOREVER);) {
        if (message.kind == PUT) {
            pending = message;
            replicate(message.value);
        } else if (message.kind == COPY) {
            advance(message.value, message.extra);
            post(message.from, (Message){.kind = COPIED, .value = message.value});
        } else if (message.kind == COPIED && message.value == pending.value) {
            advance(0, pending.value);
            reply(pending, pending.value);
            pending.value = 0;
        } else if (message.kind == LENGTH) {
            reply(message, state.length);
        }
    }
}
