// A user's client for one daemon, over connections that the caller provides.

import { ControlService } from "../../../../proto/gen/control.ts";
import { LocalService } from "../../../../proto/gen/local.ts";
import { type DaemonClient, createDaemonClient } from "../../client.ts";
import { HttpTransport } from "../http.ts";
import { type Dial, Link } from "./link.ts";
import { createRemoteClient, reconnecting } from "./rpc.ts";
import { nodeDialer, upgradeToRpc } from "./upgrade.ts";

const UPGRADE_MS = 20_000;

/** `peer` names the daemon in messages. Aborting the signal cancels all calls and closes the connections. */
export function openDialedClient(peer: string, dial: Dial, signal: AbortSignal): DaemonClient {
  const link = new Link(peer, dial, signal);
  const session = reconnecting(peer, () => upgradeToRpc(link, UPGRADE_MS));
  const client = createDaemonClient({
    local: () => Promise.resolve(createRemoteClient(LocalService, session)),
    control: () => Promise.resolve(createRemoteClient(ControlService, session)),
    http: () => Promise.resolve(new HttpTransport(link, signal)),
    socketPath: () => Promise.resolve(undefined),
    mayBeUser: () => Promise.resolve(true),
    signal,
  });
  return {
    ...client,
    onNode: (ref) =>
      openDialedClient(
        `node ${ref}`,
        nodeDialer((until) => new HttpTransport(link, until), ref),
        signal,
      ),
  };
}
