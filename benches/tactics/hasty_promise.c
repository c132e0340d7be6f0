// A register on three hosts, as in CASPaxos (Rystsov). Any host proposes, with one other as its quorum. A stamp is a ballot.
// Bug: an acceptor sends its promise before it has stored it, and so can accept a lower ballot after a crash.
#include "register.h"

enum { OUTBID = STORED + 1 };

static Pending proposal;
static long highest_seen;

static void prepare(Message request) {
    long highest = highest_seen > state.promised ? highest_seen : state.promised;
    state.promised = highest / 10 * 10 + 10 + self;
    persist();
    proposal = (Pending){request, state.promised, HAVE};
    broadcast((Message){.kind = QUERY, .id = proposal.round});
}

static void promise(Message query) {
    state.promised = query.id;
    if (!broken) persist();
    post(query.from, (Message){.kind = HAVE, .id = query.id, .value = state.version.value, .extra = state.version.stamp});
    if (broken) persist();
}

static void accept_version(Version version) {
    state.promised = version.stamp;
    state.version = version;
    persist();
}

// A read proposes the newest value again. This send may precede its sync, since the ballot is durable.
static void propose(Version other) {
    Version newest = other.stamp > state.version.stamp ? other : state.version;
    if (proposal.request.value == NO_VALUE) proposal.request.value = newest.value;
    proposal.awaited = STORED;
    broadcast((Message){.kind = PUT, .id = proposal.round, .value = proposal.request.value});
    accept_version((Version){proposal.round, proposal.request.value});
}

static void on_message(Message message) {
    bool is_awaited = message.kind == proposal.awaited && message.id == proposal.round;
    if (message.kind == CALL) {
        prepare(message);
    } else if (message.kind == OUTBID) {
        if (message.id > highest_seen) highest_seen = message.id;
    } else if (message.kind == STORED) {
        if (is_awaited) reply(proposal.request, proposal.request.value);
    } else if (message.id < state.promised) {
        post(message.from, (Message){.kind = OUTBID, .id = state.promised});
    } else if (message.kind == QUERY) {
        promise(message);
    } else if (message.kind == PUT) {
        accept_version((Version){message.id, message.value});
        post(message.from, (Message){.kind = STORED, .id = message.id});
    } else if (is_awaited) {
        propose((Version){message.extra, message.value});
    }
}
