// What the replicated registers share: three servers with durable states, and clients that call one at random.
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
    long promised;
    long last_call[HOSTS];
} state;

static void on_message(Message message);

static void persist(void) {
    int file = open_file("draft", O_TRUNC);
    write_at(file, &state, sizeof state, 0);
    sync_file(file);
    close(file);
    need(!rename("draft", "state"), "rename");
    sync_folder();
}

static void broadcast(Message message) {
    for (int host = 1; host <= SERVERS; host++)
        if (host != self) post(host, message);
}

static void serve(void) {
    read_at(open_file("state", 0), &state, sizeof state, 0);
    // A kill may have come between a rename and its sync.
    sync_folder();
    for (Message message; receive(&message, FOREVER);) {
        if (message.kind == CALL && message.id <= state.last_call[message.from]) continue;
        if (message.kind == CALL) state.last_call[message.from] = message.id;
        on_message(message);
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
