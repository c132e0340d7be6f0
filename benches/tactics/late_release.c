// Two workers take turns with a lease. Each releases it after its work, if it has not yet ended.
// Bug: a release has no token, so that of a worker which was held up after its check ends the other's lease.
#include "common.h"

enum { ACQUIRE = FIRST_OWN_KIND, RELEASE };
enum { KEEPER = 3, LEASE_MS = 300, WORK_MS = 100 };

static void keep(void) {
    long token = 0, expiry = 0, expired_token = 0;
    for (Message request; receive(&request, FOREVER);) {
        bool is_free = now_ms() >= expiry;
        if (request.kind == ACQUIRE) {
            if (is_free) {
                if (expiry) expired_token = token;
                token = random();
                expiry = now_ms() + LEASE_MS;
            }
            reply(request, is_free ? token : 0);
        } else if (broken || request.value == token) {
            assert(is_free || request.value != expired_token);
            expiry = 0;
        }
    }
}

int main(int argc, char **argv) {
    start(argc, argv);
    if (self == KEEPER) keep();
    for (;; sleep_ms(70)) {
        long asked = now_ms();
        long token = call(KEEPER, (Message){.kind = ACQUIRE});
        if (token <= 0) continue;
        sleep_ms(WORK_MS);
        if (now_ms() < asked + LEASE_MS / 2) post(KEEPER, (Message){.kind = RELEASE, .value = token});
    }
}
