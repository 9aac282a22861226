// The daemon that a dashboard on loopback connects to.

import { invalid } from "../../../proto/base/errors.ts";
import type { Access } from "../../dashboard/server/access.ts";
import type { DaemonClient } from "../../client/client.ts";
import { openClient } from "../../client/open.ts";
import { DEFAULT_CONTEXT, type Target, select, socketPathOf } from "../../client/contexts/selection.ts";

export type Source = Pick<Access, "cluster" | "connect">;

/** Keeps the selection that is current now, so that a later `context use` cannot move open pages to another cluster. */
export function selectedSource(target: Target): Source {
  if (target.node !== undefined) throw invalid("the dashboard shows the entire cluster: remove --node");
  const selection = select(target);
  const source = (cluster: string, pinned: Target): Source => ({
    cluster,
    connect: (signal) => connectUntil(pinned, signal),
  });
  if (selection.kind === "data") return source("remote", target);
  if (selection.kind === "context") return source(selection.name, { ...target, context: selection.name });
  const { host } = selection;
  return source(socketPathOf(host) === undefined ? host : DEFAULT_CONTEXT, { ...target, host, context: undefined });
}

/** Opens a client that is closed when the signal aborts. */
export function connectUntil(target: Target, signal: AbortSignal): DaemonClient {
  const { client, close } = openClient(target, signal);
  if (signal.aborted) close();
  else signal.addEventListener("abort", close, { once: true });
  return client;
}
