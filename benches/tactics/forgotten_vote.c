// Three hosts elect a leader as in Raft, and a judge checks that no term has two.
// Bug: the term is durable but the vote is not, so a host that restarts can vote twice in a term.
#include "common.h"

enum { ASK = FIRST_OWN_KIND, VOTE, HEARTBEAT, ELECTED };
enum { JUDGE = 4, TERMS = 1024, HEARTBEAT_MS = 50 };

static enum { FOLLOWER, CANDIDATE, LEADER } role;
static long term, vote, deadline;
static int state;

static void judge_leaders(void) {
    long leaders[TERMS] = {0};
    for (Message news; receive(&news, FOREVER);) {
        long *leader = &leaders[news.value % TERMS];
        say("host %ld is the leader of term %ld", news.from, news.value);
        assert(!*leader || *leader == news.from);
        *leader = news.from;
    }
}

static void persist(void) {
    long record[] = {term, broken ? 0 : vote};
    write_at(state, record, sizeof record, 0);
    sync_file(state);
}

static void reset_timer(void) {
    deadline = now_ms() + (role == LEADER ? HEARTBEAT_MS : 150 + random() % 150);
}

static void on_timer(void) {
    if (role != LEADER) {
        role = CANDIDATE;
        term++;
        vote = self;
        persist();
    }
    for (int host = 1; host <= 3; host++)
        if (host != self) post(host, (Message){.kind = role == LEADER ? HEARTBEAT : ASK, .value = term});
    reset_timer();
}

static void on_message(Message message) {
    if (message.value < term) return;
    if (message.value > term) {
        term = message.value;
        vote = 0;
        role = FOLLOWER;
    }
    if (message.kind == HEARTBEAT) {
        role = FOLLOWER;
        reset_timer();
    } else if (message.kind == ASK && (!vote || vote == message.from)) {
        vote = message.from;
        persist();
        post(vote, (Message){.kind = VOTE, .value = term});
        reset_timer();
    } else if (message.kind == VOTE && role == CANDIDATE) {
        role = LEADER;
        post(JUDGE, (Message){.kind = ELECTED, .value = term});
        on_timer();
    }
}

int main(int argc, char **argv) {
    start(argc, argv);
    if (is_judge) judge_leaders();
    state = open_file("state", 0);
    term = load(state, 0);
    vote = load(state, 1);
    reset_timer();
    for (Message message;;) {
        if (receive(&message, deadline)) on_message(message);
        else on_timer();
    }
}
