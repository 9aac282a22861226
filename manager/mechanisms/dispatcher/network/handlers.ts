// Serves the nodes' calls for network tables and for attaching standalone containers.

import { SwarmError } from "../../../../proto/base/errors.ts";
import type { NetworksService } from "../../../../proto/gen/networks.ts";
import type { Handlers } from "../../../../proto/rpc/methods.ts";
import type { Store } from "../../../persistence/store/store.ts";
import type { StateRestoreReports } from "../restore/reports.ts";
import type { SessionRegistry } from "../session-registry.ts";
import { checkProgramPorts, checkTunnelError } from "../status-reports.ts";
import { attachContainer, detachContainer, findAttachable } from "./attachments.ts";
import type { NetworkFeed } from "./feed.ts";

export type NetworkHandlers = Omit<Handlers<NetworksService>, "acknowledgeStream">;

interface NetworkHandlerDeps {
  readonly store: Store;
  readonly sessions: SessionRegistry;
  readonly restoreReports: StateRestoreReports;
  /** Throws unless the dispatcher is running. */
  readonly feed: () => NetworkFeed;
}

export function networkHandlers({ feed, restoreReports, sessions, store }: NetworkHandlerDeps): NetworkHandlers {
  return {
    async *table({ held, sessionId }, { caller, signal }) {
      const session = sessions.current(caller, sessionId);
      const stream = session.open("networks", signal);
      try {
        await restoreReports.untilTable(session.nodeId, stream.signal);
        yield* feed().table(session.nodeId, stream.signal, held?.words);
      } finally {
        stream.release();
      }
    },
    withdraw: async ({ sessionId, taskId, waitedMs }, { caller, signal }) => {
      const { nodeId } = sessions.current(caller, sessionId);
      // A task that is no longer in the store is not in any table.
      const task = store.view().tasks.get(taskId);
      if (task !== undefined && task.nodeId !== nodeId)
        throw new SwarmError("PermissionDenied", `task ${taskId} is not on node ${nodeId}`);
      return { unacknowledgedNodeIds: await feed().withdraw(taskId, signal, waitedMs) };
    },
    acknowledge: ({ programPorts, sequence, sessionId, tunnelError = "" }, { caller }) => {
      const { nodeId } = sessions.current(caller, sessionId);
      feed().acknowledge(nodeId, sequence, {
        programPorts: checkProgramPorts(programPorts),
        tunnelError: checkTunnelError(tunnelError),
      });
      return Promise.resolve({});
    },
    findAttachable: ({ ref, sessionId }, { caller }) => {
      const { nodeId } = sessions.current(caller, sessionId);
      return Promise.resolve({ network: findAttachable(store.view(), { nodeId, ref }) });
    },
    attachContainer: async ({ sessionId, ...request }, { caller, signal }) => {
      const { nodeId } = sessions.current(caller, sessionId);
      const addresses = await attachContainer(store, { ...request, nodeId }, signal);
      await feed().untilKnown([`endpoint/${request.id}`], signal);
      return { addresses };
    },
    detachContainer: async ({ id, sessionId }, { caller }) => {
      await detachContainer(store, { id, nodeId: sessions.current(caller, sessionId).nodeId });
      return {};
    },
  };
}
