// Builds the context overrides for --at, which send Control calls through ReadPast.

import { printTimestamp } from "../../../proto/base/timestamp.ts";
import { controlAt } from "../../client/queries/history.ts";
import { InfoResponse } from "../../../proto/gen/local.ts";
import type { Context } from "../context.ts";
import { parsePastTime, printHistoryNotice } from "./source.ts";

export async function contextAt(present: Context, at: string): Promise<Pick<Context, "control" | "local" | "now">> {
  const atMs = parsePastTime(at, { name: "at", nowMs: present.now() });
  const local = await present.local();
  const source = await local.openPast({ atMs }, { signal: present.signal });
  printHistoryNotice(present, source, `As of ${printTimestamp(atMs)}`);
  // Commands call Info for the node's ID, and the real call would wait for a leader.
  const info = InfoResponse.create({ nodeId: source.nodeId, isManager: true });
  return {
    control: () => Promise.resolve(controlAt(local, atMs)),
    local: () => Promise.resolve({ ...local, info: () => Promise.resolve(info) }),
    now: () => atMs,
  };
}
