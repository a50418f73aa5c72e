// socket.io: two servers with the Redis adapter. Each publishes and subscribes at its own node.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { createAdapter } from "@socket.io/redis-adapter";
import { Redis } from "ioredis";
import { Server } from "socket.io";
import { io } from "socket.io-client";
import { HOST, NODES, version, waitFor } from "./checks.mjs";

const MESSAGES = 100;

async function serve(node) {
  const connections = [new Redis(NODES[node]), new Redis(NODES[node])];
  const http = createServer().listen(0, HOST);
  const server = new Server(http, { adapter: createAdapter(...connections) });
  server.on("connection", (socket) => socket.join(socket.handshake.auth.room));
  server.on("which node", (reply) => reply(node));
  await once(http, "listening");
  return { server, connections, port: http.address().port };
}

async function connect({ port }, room) {
  const socket = io(`http://${HOST}:${port}`, { auth: { room }, forceNew: true });
  const inbox = [];
  socket.on("message", (message) => inbox.push(message));
  socket.on("which room", (reply) => reply(room));
  await once(socket, "connect");
  return { socket, inbox };
}

const [first, second] = [await serve(0), await serve(1)];
for (const { server } of [first, second]) {
  await waitFor("both servers", async () => (await server.sockets.adapter.serverCount()) === 2);
}
const clients = [
  await connect(first, "red"),
  await connect(second, "red"),
  await connect(second, "blue"),
];

const numbers = [...Array(MESSAGES).keys()];
for (const number of numbers) first.server.to("red").emit("message", number);
first.server.emit("message", "end");
await waitFor("the broadcast", () => clients.every(({ inbox }) => inbox.includes("end")));
const all = [...numbers, "end"];
assert.deepEqual(clients.map(({ inbox }) => inbox), [all, all, ["end"]]);

// These requests count the subscribers, and wait for as many responses.
assert.equal((await first.server.in("red").fetchSockets()).length, 2);
assert.deepEqual(await first.server.serverSideEmitWithAck("which node"), [1]);
const rooms = await first.server.timeout(30_000).emitWithAck("which room");
assert.deepEqual(rooms.sort(), ["blue", "red", "red"]);

first.server.in("blue").socketsJoin("red");
await waitFor("the join", async () => (await first.server.in("red").fetchSockets()).length === 3);
first.server.in("blue").disconnectSockets();
await waitFor("the disconnection", () => clients[2].socket.disconnected);

for (const { socket } of clients) socket.close();
await second.server.close();
for (const connection of second.connections) await connection.quit();
await waitFor("one server", async () => (await first.server.sockets.adapter.serverCount()) === 1);
await first.server.close();
for (const connection of first.connections) await connection.quit();
console.log(`socket.io ${version("socket.io")}: rooms, broadcasts and requests on two servers`);
// The adapter keeps the timer of an acknowledged broadcast, which would delay the end by 30 s.
process.exit(0);
