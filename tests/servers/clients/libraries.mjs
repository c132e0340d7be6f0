// Tests the Redis server at the given URL with Node.js client libraries in their default configuration.
// The packages are found through NODE_PATH.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createRequire } from "node:module";

const require = createRequire(import.meta.url);
const { RedisStore } = require("connect-redis");
const express = require("express");
const session = require("express-session");
const Ioredis = require("ioredis");
const { createClient } = require("redis");

const url = process.argv[2];
const client = await createClient({ url }).connect();
assert.deepEqual(await client.multi().incr("n").incr("n").get("n").exec(), [1, 2, "2"]);
console.log("node-redis");

const io = new Ioredis(url);
assert.deepEqual(await io.multi().incr("n").expire("n", 1000).exec(), [
  [null, 3],
  [null, 1],
]);
await assert.rejects(io.multi().incr("n").lpush("list", "x").exec(), /EXECABORT/);
assert.equal(await io.get("n"), "3");
await io.quit();
console.log("ioredis");

const store = new RedisStore({ client });
const app = express();
app.use(session({ store, secret: "test", resave: false, saveUninitialized: false }));
app.get("/count", (request, response) => {
  request.session.visits = (request.session.visits ?? 0) + 1;
  response.json(request.session.visits);
});
app.get("/peek", (request, response) => response.json(request.session.visits));
const server = app.listen(0, "127.0.0.1");
await once(server, "listening");
const base = `http://127.0.0.1:${server.address().port}`;
const first = await fetch(`${base}/count`);
assert.equal(await first.json(), 1);
const headers = { cookie: first.headers.get("set-cookie").split(";")[0] };
assert.equal(await (await fetch(`${base}/count`, { headers })).json(), 2);
const [key] = await client.keys("sess:*");
await client.expire(key, 1000);
assert.equal(await (await fetch(`${base}/peek`, { headers })).json(), 2);
assert.ok((await client.ttl(key)) > 1000, "a request renews its session");
assert.equal((await store.all()).length, 1);
await store.clear();
assert.equal(await store.length(), 0);
server.close();
await client.close();
console.log("connect-redis");
