// Usage: ledger create|serve|witness JOURNAL_MODE. It aborts when SQLite breaks a promise.
#include <arpa/inet.h>
#include <assert.h>
#include <poll.h>
#include <sqlite3.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

enum { ACCOUNTS = 40, WORKERS = 3, PORT = 7000 };

static const char WITNESS[] = "10.0.0.2";

static sqlite3 *db;
// The first value of the last statement that had one.
static char answer[200];

static int keep_answer(void *unused, int count, char **values, char **names) {
    snprintf(answer, sizeof answer, "%s", values[0] ? values[0] : "null");
    return 0;
}

// Returns false if another process was in the way.
static bool run(const char *format, ...) {
    char statement[400];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(statement, sizeof statement, format, arguments);
    va_end(arguments);
    int result = sqlite3_exec(db, statement, keep_answer, NULL, NULL);
    bool is_busy = result == SQLITE_BUSY || result == SQLITE_PROTOCOL;
    if (result != SQLITE_OK && !is_busy) fprintf(stderr, "%s: %s\n", statement, sqlite3_errmsg(db));
    assert(result == SQLITE_OK || is_busy);
    return result == SQLITE_OK;
}

static int open_socket(const char *host, int (*attach)(int, const struct sockaddr *, socklen_t)) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(PORT), .sin_addr.s_addr = inet_addr(host)};
    int endpoint = socket(AF_INET, SOCK_DGRAM, 0);
    int result = attach(endpoint, (struct sockaddr *)&address, sizeof address);
    assert(result == 0);
    return endpoint;
}

// Answers each number with the highest so far.
static _Noreturn void witness(void) {
    int endpoint = open_socket("0.0.0.0", bind);
    for (long highest = 0, told;;) {
        struct sockaddr_in sender;
        socklen_t size = sizeof sender;
        if (recvfrom(endpoint, &told, sizeof told, 0, (struct sockaddr *)&sender, &size) != sizeof told) continue;
        highest = told > highest ? told : highest;
        sendto(endpoint, &highest, sizeof highest, 0, (struct sockaddr *)&sender, size);
    }
}

// Returns a number of transfers that have been committed. An old answer is merely lower.
static long tell_witness(int endpoint, long committed) {
    long highest = 0;
    send(endpoint, &committed, sizeof committed, 0);
    if (poll(&(struct pollfd){endpoint, POLLIN, 0}, 1, 20) == 1) recv(endpoint, &highest, sizeof highest, 0);
    return highest;
}

// The notes make the file grow and shrink, and large transactions spill from the cache.
static bool move_money(void) {
    for (int moves = 1 << random() % 4; moves > 0; moves--) {
        long amount = random() % 100, note = 1 << random() % 12;
        const char *update = "update accounts set balance = balance + %ld, note = randomblob(%ld) where id = %ld";
        if (!run(update, amount, note, random() % ACCOUNTS) || !run(update, -amount, 1L, random() % ACCOUNTS)) return false;
    }
    return true;
}

static void transfer(int endpoint) {
    if (!run("begin immediate") || !move_money()) return;
    if (random() % 4 == 0 && !(run("savepoint draft") && move_money() && run("rollback to draft"))) return;
    if (random() % 8 == 0 || !run("update transfers set count = count + 1 returning count")) return;
    if (run("commit")) tell_witness(endpoint, atol(answer));
}

static void audit(int endpoint) {
    long committed = tell_witness(endpoint, 0);
    if (!run("begin") || !run("select count from transfers")) return;
    assert(atol(answer) >= committed);
    usleep(random() % 20000);
    if (run("select sum(balance) from accounts")) assert(!strcmp(answer, "0"));
    if (random() % 4 == 0 && run("pragma integrity_check")) assert(!strcmp(answer, "ok"));
}

static void connect_database(void) {
    int result = sqlite3_open("ledger.db", &db);
    assert(result == SQLITE_OK);
    sqlite3_busy_timeout(db, 100);
    while (!run("pragma synchronous = extra; pragma cache_size = 10; pragma wal_autocheckpoint = 40")) usleep(10000);
}

static _Noreturn void work(void) {
    static const char *CHECKPOINTS[] = {"passive", "full", "restart", "truncate"};
    unsigned seed;
    getrandom(&seed, sizeof seed, 0);
    srandom(seed);
    int endpoint = open_socket(WITNESS, connect);
    connect_database();
    for (int choice = 0;; choice = random() % 16) {
        if (choice < 5) audit(endpoint);
        else if (choice < 13) transfer(endpoint);
        else if (choice < 15) run("pragma wal_checkpoint(%s)", CHECKPOINTS[random() % 4]);
        else sqlite3_close(db), connect_database();
        while (!sqlite3_get_autocommit(db) && !run("rollback")) usleep(10000);
        usleep(random() % 150000);
    }
}

static void create(const char *journal_mode) {
    connect_database();
    run("pragma page_size = 1024; pragma auto_vacuum = full; pragma journal_mode = %s", journal_mode);
    run("begin; create table transfers (count); insert into transfers values (0)");
    run("create table accounts (id integer primary key, balance, note); create index by_balance on accounts (balance)");
    for (int id = 0; id < ACCOUNTS; id++) run("insert into accounts values (%d, 0, randomblob(200))", id);
    run("commit");
    sqlite3_close(db);
}

int main(int argc, char **argv) {
    assert(argc == 3);
    if (!strcmp(argv[1], "witness")) witness();
    if (!strcmp(argv[1], "create")) return create(argv[2]), 0;
    fprintf(stderr, "serving\n");
    for (int workers = 1; workers < WORKERS && fork(); workers++) continue;
    work();
}
