// The main loop of the keeper's process.

import { rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { bootTimeMs, stayPunctual } from "../../../../native/index.ts";
import type { Clock } from "../../../../proto/base/clock.ts";
import { KEEPER_SOCKET } from "./channel.ts";
import { fileBoard, fileMarks } from "./files.ts";
import { FOLLOW_MS, Keeper } from "./keeper.ts";
import { KeeperLinks } from "./links.ts";
import { HEARTBEAT_FILE } from "./process.ts";

/** Runs in `dir` until the orders are gone. */
export async function runKeeper(
  paths: { readonly dir: string; readonly marksDir: string },
  clock: Clock,
): Promise<void> {
  const { signal } = new AbortController();
  stayPunctual();
  const keeper = new Keeper({ board: fileBoard(paths.dir), marks: fileMarks(paths.marksDir), bootMs: bootTimeMs });
  const links = new KeeperLinks(keeper, clock);
  rmSync(KEEPER_SOCKET, { force: true });
  createServer((socket) => links.accept(socket)).listen(KEEPER_SOCKET);
  for (let steps = 0; links.step(); steps++) {
    if (steps % 10 === 0) writeFileSync(HEARTBEAT_FILE, String(steps));
    await clock.sleep(FOLLOW_MS, signal);
  }
  // No daemon could find the supervisor any more, which exits without this file.
  rmSync("supervisor.pid", { force: true });
}
