// Two front ends compete for a store's lease. Its holder writes through, and answers reads from memory.
// Bug: the holder measures its lease by counting SIGALRM ticks, which coalesce while it is paused.
#include "service.h"

// The gap between TRUSTED_MS and GRANTED_MS covers the drift of both clocks.
enum { TICK_MS = 50, TRUSTED_MS = 300, GRANTED_MS = 600, STORE_TIMEOUT_MS = 150, STORE_THREADS = 3, NOBODY = 0 };
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct { int value, epoch; } state;
static volatile sig_atomic_t ticks;
static const char *store;
static int self, holder = NOBODY, file;
static long expiry;

static void tick(int signal) { ticks++; }
static long lease_clock(void) { return broken ? (long)ticks * TICK_MS : now_ms(); }

// "lease FRONT" and "put FRONT EPOCH VALUE" both begin a new epoch, which fences delayed puts.
static void handle_at_store(const Request *request, char *reply) {
    bool is_put = is(request, "put"), holds = request->a == holder;
    if (is_put ? !holds || request->b != state.epoch : !holds && now_ms() < expiry) {
        strcpy(reply, REFUSED);
        return;
    }
    if (!holds) fprintf(stderr, "the lease goes to front end %d\n", request->a);
    if (is_put) state.value = request->c;
    state.epoch++;
    put(file, &state, sizeof state, 0);
    must(fdatasync(file), "sync");
    holder = request->a;
    expiry = now_ms() + GRANTED_MS;
    sprintf(reply, "ok %d %d", state.value, state.epoch);
}

static bool call_store(const char *verb, int value) {
    char request[LINE], reply[LINE];
    long asked = lease_clock();
    expiry = 0;
    sprintf(request, "%s %d %d %d", verb, self, state.epoch, value);
    if (!ask(store, request, reply, STORE_TIMEOUT_MS)) return false;
    sscanf(reply, "ok %d %d", &state.value, &state.epoch);
    expiry = asked + TRUSTED_MS;
    return true;
}

static void handle(const Request *request, char *reply) {
    pthread_mutex_lock(&lock);
    if (!store) handle_at_store(request, reply);
    else if (lease_clock() >= expiry && !call_store("lease", 0)) strcpy(reply, REFUSED);
    else if (is(request, "read")) reply_register(reply, state.value);
    else if (!call_store("put", request->a)) strcpy(reply, UNKNOWN);
    pthread_mutex_unlock(&lock);
}

int main(int argc, char **argv) {
    start(argc, argv);
    struct timeval interval = {0, TICK_MS * 1000};
    sigaction(SIGALRM, &(struct sigaction){.sa_handler = tick}, NULL);
    setitimer(ITIMER_REAL, &(struct itimerval){interval, interval}, NULL);
    if (argc > 2) {
        self = atoi(argv[2]);
        store = argv[3];
    } else {
        file = open_durably("state");
        must(read(file, &state, sizeof state), "read");
        if (state.epoch) expiry = now_ms() + GRANTED_MS;
    }
    serve(store ? 1 : STORE_THREADS);
}
