// The two routes that turn a connection to Docker's API into something else: gRPC, or a connection to another node.

import type { Duplex } from "node:stream";
import { SwarmError, isSwarmError } from "../../../../proto/base/errors.ts";
import type { HttpTransport } from "../http.ts";

/** `peer` names the daemon in errors. */
export function upgradeToRpc(http: HttpTransport, peer: string): Promise<Duplex> {
  return orTooOld(http.hijack("POST /tsswarm/rpc", {}, { Upgrade: "h2c" }), `${peer} cannot serve remote clients`);
}

export function dialNode(manager: HttpTransport, ref: string): Promise<Duplex> {
  return orTooOld(manager.hijack("POST /tsswarm/nodes/{ref}/dial", { ref }), "the manager cannot serve --node");
}

async function orTooOld(upgraded: Promise<Duplex>, problem: string): Promise<Duplex> {
  try {
    return await upgraded;
  } catch (error) {
    if (!isSwarmError(error, "NotFound") || error.message !== "page not found") throw error;
    throw new SwarmError("FailedPrecondition", `${problem}: upgrade tsswarm there and restart its daemon`, {
      cause: error,
    });
  }
}
