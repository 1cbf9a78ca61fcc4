// Load (README.md) with node-redis, which sends the requests of all tasks over
// one connection.
//
//   client.js version | load --resp 2 --stop FILE [--sentinel] HOST:PORT...
'use strict';
const assert = require('assert');
const fs = require('fs');
const { createClient, ErrorReply } = require('redis');

const [verb, , , , stopFile, ...rest] = process.argv.slice(2);
const sentinel = rest[0] === '--sentinel';
const addresses = rest.slice(sentinel ? 1 : 0);

async function connect(address, database) {
  const client = createClient({
    url: `redis://${address}`, database,
    socket: { reconnectStrategy: () => new Error('connection refused') },
  });
  // Version 4 neither sends nor rejects requests after a failed reconnection.
  client.lost = new Promise((_, reject) => client.on('error', reject));
  await Promise.race([client.connect(), client.lost]);
  return client;
}

// Version 4 has no Sentinel settings, so the program asks for the leader.
async function findLeader(address) {
  const client = await connect(address, 0);
  const leader = await Promise.race([client.lost,
    client.sendCommand(['SENTINEL', 'get-master-addr-by-name', 'concordkv'])]);
  await client.disconnect();
  return leader ? leader.join(':') : address;
}

// The counter of a task is between its acknowledged and its sent increments.
async function step(client, task) {
  const key = task.key;
  task.sent += 2;
  const replies = await Promise.all([
    client.get(key), client.incr(key), client.get(key),
    client.multi().incr(key).get(key).exec()]);
  const n = Number(replies[0]);
  assert.deepStrictEqual(replies.flat().map(Number), [n, n + 1, n + 1, n + 2, n + 2]);
  assert(task.acknowledged <= n && n + 2 <= task.sent, `${key} is ${n}`);
  task.acknowledged = task.sent = n + 2;
}

async function load() {
  const tasks = Array.from({ length: 20 },
    (_, i) => ({ key: `node:${i}`, acknowledged: 0, sent: 0 }));
  let rounds = 0, failures = 0;
  while (!fs.existsSync(stopFile)) {
    try {
      const address = addresses[failures % addresses.length];
      const client = await connect(sentinel ? await findLeader(address) : address, 5);
      while (!fs.existsSync(stopFile)) {
        await Promise.race([client.lost, Promise.all(tasks.map((t) => step(client, t)))]);
        console.log(`rounds ${++rounds}`);
      }
    } catch (error) {
      if (error instanceof assert.AssertionError || error instanceof ErrorReply ||
          ++failures > 1000) throw error;
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
  }
  console.log(`load: ${rounds} rounds, ${failures} failed connections`);
  process.exit(0);
}

if (verb === 'version') console.log('node-redis', require('redis/package.json').version);
else load();
