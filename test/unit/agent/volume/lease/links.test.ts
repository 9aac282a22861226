// Two keepers in one process connect directly, through a stand-in for the home's daemon.

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { type AddressInfo, type Socket, createServer } from "node:net";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { KEEPER_SOCKET } from "../../../../../agent/volume/lease/keeper/channel.ts";
import { keyOf } from "../../../../../agent/volume/lease/keeper/direct.ts";
import { fileBoard } from "../../../../../agent/volume/lease/keeper/files.ts";
import { Keeper } from "../../../../../agent/volume/lease/keeper/keeper.ts";
import { KeeperLinks } from "../../../../../agent/volume/lease/keeper/links.ts";
import { KeeperProcess } from "../../../../../agent/volume/lease/keeper/process.ts";
import type { Orders } from "../../../../../agent/volume/lease/keeper/types.ts";
import { systemClock as clock } from "../../../../../proto/base/clock.ts";
import { silentLogger as logger } from "../../../../../proto/base/log.ts";
import { SHORT } from "../../../../../proto/model/volume/lease.ts";

const bootMs = (): number => clock.monotonicMs();

function node(dir: string) {
  mkdirSync(dir);
  const board = fileBoard(dir);
  const keeper = new Keeper({ board, marks: { write: () => Promise.resolve() }, bootMs });
  const links = new KeeperLinks(keeper, clock);
  const order = (orders: Partial<Orders>): void => {
    board.orders.write({ clockId: "c", secret: "s", seenMs: 0, isStopped: false, homes: {}, standbys: {}, ...orders });
    links.step();
  };
  return { board, dir, keeper, links, order };
}

test("a home across NAT gets short renewals without its daemon", { skip: process.getuid?.() !== 0 }, async (t) => {
  const tunnel = "/proc/self/ns/net";
  const base = mkdtempSync(`${tmpdir()}/links-`);
  const [home, standby] = [node(`${base}/home`), node(`${base}/standby`)];
  const daemon = new KeeperProcess({ dir: home.dir, marksDir: base, isHomeOf: () => true, clock, logger });
  const local = createServer((socket) => home.links.accept(socket)).listen(`${home.dir}/${KEEPER_SOCKET}`);
  const accepted: Socket[] = [];
  const port = createServer((socket) => {
    accepted.push(socket);
    daemon.route(socket, () => socket.destroy(), tunnel);
  });
  t.after(() => {
    for (const each of [home, standby]) each.order({});
    for (const server of [local, port]) server.close();
    rmSync(base, { recursive: true });
  });
  await once(port.listen(0, "127.0.0.1"), "listening");
  home.order({ homes: { l: { hasWriters: true, flushMs: 0, problem: "" } } });
  const lease = { id: "l", volumes: [], maxLossMs: 60_000, found: "in-sync" } as const;
  const stamps = [{ clockId: "c", sentMs: bootMs(), atMs: bootMs() }];
  const address = { host: "127.0.0.1", port: (port.address() as AddressInfo).port, tunnel };
  standby.order({ standbys: { l: { ...lease, stamps, home: address } } });
  standby.keeper.granter("l")?.setKey(keyOf({ leaseId: "l", secret: "s" }));
  standby.links.step();
  for (let tries = 0; tries < 500 && home.board.term("l").read() === undefined; tries++) await sleep(10);
  assert.equal(home.board.term("l").read()?.lengthMs, SHORT.leaseMs);
  assert.deepEqual(
    accepted.map(({ destroyed }) => destroyed),
    [true],
  );
});
