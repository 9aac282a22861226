// The two routes that turn a connection to Docker's API into something else: gRPC, or a connection to another node.

import type { Duplex } from "node:stream";
import { withDeadline } from "../../../../proto/base/abort.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { SwarmError, hasReason } from "../../../../proto/base/errors.ts";
import { HttpTransport } from "../http.ts";
import { type Link, closeOnAbort } from "./link.ts";

/** Needs a time limit, because a reused connection may lead to a host that has lost power. */
export async function upgradeToRpc(link: Link, timeoutMs: number): Promise<Duplex> {
  const deadline = { clock: systemClock, ms: timeoutMs, what: `connecting to ${link.peer}`, parent: link.signal };
  const upgraded = withDeadline(deadline, (until) =>
    new HttpTransport(link, until).hijack("POST /tsswarm/rpc", {}, { Upgrade: "h2c" }),
  );
  const stream = await orTooOld(upgraded, `${link.peer} cannot serve remote clients`);
  closeOnAbort(stream, link.signal);
  return stream;
}

export function dialNode(manager: HttpTransport, ref: string): Promise<Duplex> {
  return orTooOld(manager.hijack("POST /tsswarm/nodes/{ref}/dial", { ref }), "the manager cannot serve --node");
}

async function orTooOld(upgraded: Promise<Duplex>, problem: string): Promise<Duplex> {
  try {
    return await upgraded;
  } catch (error) {
    if (!hasReason(error, "unimplemented")) throw error;
    throw new SwarmError("FailedPrecondition", `${problem}: upgrade tsswarm there and restart its daemon`, {
      cause: error,
    });
  }
}
