// A register on three hosts, as in ABD (Attiya, Bar-Noy and Dolev). Any host coordinates a call, with one other as its quorum.
// Bug: a coordinator sends a new stamp before it has stored it, and so can use it for another value after a crash.
#include "common.h"

enum { CALL = FIRST_OWN_KIND, QUERY, HAVE, STORED };
enum { SERVERS = 3, HOSTS = 8, NO_VALUE = 0 };

typedef struct {
    long stamp, value;
} Version;

// A client's call in progress. `awaited` is the kind of answer that its phase needs.
typedef struct {
    Message request;
    long round, awaited;
} Pending;

// A call that the network has duplicated must not write again, so each client's last one is durable too.
static struct {
    Version version;
    long last_call[HOSTS];
} state;
static Pending pending[HOSTS];

static void persist(void) {
    int file = open_file("draft", O_TRUNC);
    write_at(file, &state, sizeof state, 0);
    sync_file(file);
    close(file);
    need(!rename("draft", "state"), "rename");
    sync_folder();
}

static void adopt(Version version) {
    if (version.stamp <= state.version.stamp) return;
    state.version = version;
    persist();
}

static void broadcast(Message message) {
    for (int host = 1; host <= SERVERS; host++)
        if (host != self) post(host, message);
}

static void on_call(Message request) {
    if (request.id <= state.last_call[request.from]) return;
    state.last_call[request.from] = request.id;
    if (request.value != NO_VALUE) persist();
    pending[request.from] = (Pending){request, random(), HAVE};
    broadcast((Message){.kind = QUERY, .id = pending[request.from].round});
}

// A read writes back the newest version, and a write makes a newer one.
static void propagate(Pending *call, Version other) {
    Version version = other.stamp > state.version.stamp ? other : state.version;
    if (call->request.value != NO_VALUE) version = (Version){version.stamp / 10 * 10 + 10 + self, call->request.value};
    call->request.value = version.value;
    call->awaited = STORED;
    if (!broken) adopt(version);
    broadcast((Message){.kind = PUT, .id = call->round, .value = version.value, .extra = version.stamp});
    adopt(version);
}

static void on_answer(Message answer) {
    for (Pending *call = pending; call < pending + HOSTS; call++) {
        if (call->round != answer.id || call->awaited != answer.kind) continue;
        if (answer.kind == HAVE) {
            propagate(call, (Version){answer.extra, answer.value});
        } else {
            reply(call->request, call->request.value);
            *call = (Pending){0};
        }
    }
}

static void serve(void) {
    read_at(open_file("state", 0), &state, sizeof state, 0);
    // A kill may have come between a rename and its sync.
    sync_folder();
    for (Message message; receive(&message, FOREVER);) {
        if (message.kind == CALL) {
            on_call(message);
        } else if (message.kind == QUERY) {
            Version own = state.version;
            post(message.from, (Message){.kind = HAVE, .id = message.id, .value = own.value, .extra = own.stamp});
        } else if (message.kind == PUT) {
            adopt((Version){message.extra, message.value});
            post(message.from, (Message){.kind = STORED, .id = message.id});
        } else {
            on_answer(message);
        }
    }
}

static long number_after(const char *json, const char *key) {
    return atol(strstr(json, key) + strlen(key));
}

static void run_client(void) {
    for (char line[256]; fgets(line, sizeof line, stdin); fflush(stdout)) {
        Message request = {.kind = CALL, .id = number_after(line, "\"id\":"), .value = number_after(line, "\"value\":")};
        long value = ask(1 + random() % SERVERS, request);
        printf("{\"id\":%ld,\"type\":\"%s\",", request.id, value < 0 ? "info" : "ok");
        if (value > 0) printf("\"value\":%ld}\n", value);
        else puts("\"value\":null}");
    }
}

int main(int argc, char **argv) {
    start(argc, argv);
    if (self > SERVERS) run_client();
    else serve();
}
