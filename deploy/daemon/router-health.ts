// Has the router check its health regularly, and tells it how this node is connected. It needs no key, so it also runs on
// a locked manager.

import { join } from "node:path";
import { type Agent, type AgentComponents, readRoots } from "../../agent/index.ts";
import { AssertionError } from "../../proto/base/assert.ts";
import { errorText } from "../../proto/base/errors.ts";
import { NodeCaService } from "../../proto/gen/ca.ts";
import { reachesNoPeer } from "../../proto/model/network/path-check.ts";
import { tlsChannel } from "../../proto/rpc/channel.ts";
import { createClient } from "../../proto/rpc/client.ts";
import { anonymousCredentials } from "../../proto/rpc/tls.ts";
import type { DaemonContext } from "./components.ts";

const CHECK_MS = 5_000;
const REPLY_TIMEOUT_MS = 2_000;

export async function watchRouterHealth(
  { clock, components, logger, options }: DaemonContext & { readonly components: AgentComponents },
  agent: Agent,
  signal: AbortSignal,
): Promise<void> {
  for (;;) {
    await clock.sleep(CHECK_MS, signal);
    const connectivity = {
      hasSession: agent.connection.kind === "connected",
      isIsolated: reachesNoPeer(components.clusterNetworks.pathReport()) && !agent.isFallbackRouter,
      hasLeader: () => hasLeader(agent.managers, join(options.stateDir, "node"), signal),
    };
    await components.router.checkHealth(connectivity, signal).catch((error: unknown) => {
      if (signal.aborted || error instanceof AssertionError) throw error;
      // HAProxy may be restarting.
      logger.debug("failed to check the router's health", { error: errorText(error) });
    });
  }
}

/** The managers' certificates are verified, so nobody else can take a router out of service. */
async function hasLeader(managers: readonly string[], nodeDir: string, signal: AbortSignal): Promise<boolean> {
  const caPem = await readRoots(nodeDir);
  if (caPem === undefined) return false;
  const responses = await Promise.allSettled(
    managers.map((addr) => {
      const channel = tlsChannel(addr, anonymousCredentials({ caPem }));
      return createClient(NodeCaService, channel)
        .getRootCaCertificate({}, { signal, timeoutMs: REPLY_TIMEOUT_MS })
        .finally(() => channel.close());
    }),
  );
  return responses.some((each) => each.status === "fulfilled" && each.value.hasLeader === true);
}
