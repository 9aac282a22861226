// The two routes that turn a connection to Docker's API into something else: gRPC, or a connection to another node.

import type { Duplex } from "node:stream";
import { withDeadline } from "../../../../proto/base/abort.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { HttpTransport } from "../http.ts";
import { type Dial, type Link, closeOnAbort } from "./link.ts";

/** Needs a time limit, because a reused connection may lead to a host that has lost power. */
export async function upgradeToRpc(link: Link, timeoutMs: number): Promise<Duplex> {
  const deadline = { clock: systemClock, ms: timeoutMs, what: `connecting to ${link.peer}`, parent: link.signal };
  const upgraded = withDeadline(deadline, (until) =>
    new HttpTransport(link, until).hijack("POST /tsswarm/rpc", {}, { Upgrade: "h2c" }),
  );
  const stream = await upgraded;
  closeOnAbort(stream, link.signal);
  return stream;
}

export function nodeDialer(manager: (signal: AbortSignal) => HttpTransport, ref: string): Dial {
  return async (signal) => {
    const stream = await manager(signal).hijack("POST /tsswarm/nodes/{ref}/dial", { ref });
    closeOnAbort(stream, signal);
    return stream;
  };
}
