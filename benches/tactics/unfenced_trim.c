// Two workers compete for a lease, whose holder appends to a shared log and now and then trims its tail.
// Bug: appends carry a fencing token but trims do not, so the late trim of a former holder cuts off newer records.
#include "common.h"

enum { ACQUIRE = FIRST_OWN_KIND, APPEND, TRIM };
enum { STORAGE = 3, LEASE_MS = 400, TRIM_EVERY = 50 };

static void serve_storage(void) {
    long holder = 0, expiry = 0, token = 0, length = 0;
    for (Message request; receive(&request, FOREVER);) {
        if (request.kind == ACQUIRE) {
            if (now_ms() >= expiry) {
                holder = request.from;
                say("worker %ld has the lease %ld", holder, ++token);
            }
            if (holder == request.from) expiry = now_ms() + LEASE_MS;
            reply(request, holder == request.from ? token : 0);
        } else if (request.extra && request.extra != token) {
            reply(request, 0);
        } else if (request.kind == APPEND) {
            reply(request, ++length);
        } else {
            bool cuts_successor = request.from != holder && request.value < length;
            assert(!cuts_successor);
            reply(request, length);
        }
    }
}

static void work(long token, long until) {
    for (; now_ms() < until; sleep_ms(20)) {
        long length = call(STORAGE, (Message){.kind = APPEND, .extra = token});
        if (length <= 0) return;
        if (length % TRIM_EVERY == 0 && now_ms() < until)
            call(STORAGE, (Message){.kind = TRIM, .value = length, .extra = broken ? 0 : token});
    }
}

int main(int argc, char **argv) {
    start(argc, argv);
    if (is_judge) serve_storage();
    for (;;) {
        long asked = now_ms();
        long token = call(STORAGE, (Message){.kind = ACQUIRE});
        if (token > 0) work(token, asked + LEASE_MS / 2);
        else sleep_ms(100);
    }
}
