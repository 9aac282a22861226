// Times from the page, and the manager's clock, which may differ from that of this host.

import { invalid } from "../../../../../proto/base/errors.ts";
import type { DaemonClient } from "../../../../client/client.ts";

export async function managerTime(client: DaemonClient): Promise<number> {
  const time = (await (await client.system()).dockerInfo())["SystemTime"];
  return typeof time === "string" ? Date.parse(time) : Date.now();
}

export function parseTime(text: string): number {
  const atMs = Date.parse(text);
  if (!(atMs > 0)) throw invalid(`invalid time "${text}": use a timestamp such as 2026-01-02T13:23:37Z`);
  return atMs;
}
