// A register on three hosts, as in ABD (Attiya, Bar-Noy and Dolev). Any host coordinates a call, with one other as its quorum.
// Bug: a coordinator sends a new stamp before it has stored it, and so can use it for another value after a crash.
#include "register.h"

static Pending pending[HOSTS];

static void adopt(Version version) {
    if (version.stamp <= state.version.stamp) return;
    state.version = version;
    persist();
}

static void on_call(Message request) {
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

static void on_message(Message message) {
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
