// `tsswarm top` without a container. It is interactive on a terminal and prints once otherwise.

import { childSignal } from "../../../proto/base/abort.ts";
import { SwarmError } from "../../../proto/base/errors.ts";
import { labeled } from "../../../proto/base/warning.ts";
import { type Context, print, warn } from "../context.ts";
import { CLEAR_SCREEN } from "../screen.ts";
import { releaseInput, terminalSize } from "../terminal.ts";
import { type ClusterStats, fetchStats } from "../../client/queries/stats.ts";
import { pollStats } from "./live.ts";
import type { Sort } from "./sort.ts";
import { topLines } from "./top-view.ts";

export interface TopFlags {
  readonly sort?: Sort;
  readonly stream: boolean;
}

const REQUEST = { withServices: true };
const SORT_KEYS: Readonly<Record<string, Sort>> = {
  c: "cpu",
  p: "cpu",
  m: "memory",
  n: "connections",
  r: "requests",
  e: "errors",
  l: "latency",
};
/** Includes Ctrl-C and Ctrl-D. */
const QUIT_KEYS = ["q", "\x03", "\x04"];

export async function showTop(context: Context, { sort = "cpu", stream }: TopFlags): Promise<void> {
  if (stream && context.stdout.isTTY === true) return showScreen(context, sort);
  const found = await fetchStats(context, REQUEST);
  print(context, topLines(found, { sort, nowMs: context.now() }).join("\n"));
  for (const warning of found.warnings) warn(context, labeled(warning, "warning"));
}

/** The last screen remains visible after exit, as with top(1). */
async function showScreen(context: Context, first: Sort): Promise<void> {
  const { stdin, stdout } = context;
  const quit = childSignal(context.signal);
  let sort = first;
  let found: ClusterStats | undefined;
  const draw = (): void => {
    if (found === undefined) return;
    stdout.write(
      CLEAR_SCREEN + topLines(found, { sort, nowMs: context.now(), size: terminalSize(context) }).join("\n"),
    );
  };
  const press = (data: Buffer): void => {
    const key = data.toString().toLowerCase();
    if (QUIT_KEYS.includes(key)) quit.abort(new SwarmError("Cancelled", "quit"));
    if (key.length === 1) sort = SORT_KEYS[key] ?? sort;
    draw();
  };
  stdin.setRawMode?.(true);
  if (stdin.isTTY === true) stdin.on("data", press);
  stdout.on("resize", draw);
  try {
    for await (found of pollStats({ ...context, signal: quit.signal }, REQUEST)) draw();
  } catch (error) {
    if (!quit.signal.aborted || context.signal.aborted) throw error;
  } finally {
    quit.release();
    stdout.off("resize", draw);
    releaseInput(context);
    if (found !== undefined) stdout.write("\n");
  }
}
