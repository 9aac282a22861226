// Runs the control API's read functions against a historical state, with no access to the current one.

import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError, invalid } from "../../../proto/base/errors.ts";
import { ControlService } from "../../../proto/gen/control.ts";
import { Cluster, NodeStatus_State } from "../../../proto/gen/objects.ts";
import type { ReadPastRequest, ReadPastResponse } from "../../../proto/gen/past.ts";
import { limitedUser } from "../../../proto/model/users/permissions.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { yieldBetweenPages } from "../../../proto/rpc/pages.ts";
import type { ClusterControl } from "../../mechanisms/calls/cluster-control.ts";
import { listFiles } from "../../lifecycle/secrets/read.ts";
import type { MemberInfo } from "../../lifecycle/nodes/members.ts";
import { listNetworks } from "../../lifecycle/networks/networks.ts";
import { getNode, listNodes } from "../../lifecycle/nodes/nodes.ts";
import { findService, listServices } from "../../lifecycle/services/services.ts";
import { listTasks } from "../../lifecycle/services/tasks.ts";
import { why } from "../../features/why/why.ts";
import { NameHider } from "../scope/hide-names.ts";
import { scopeOf } from "../../lifecycle/users/scope/scope.ts";
import { scopedView } from "../../lifecycle/users/scope/scoped-view.ts";
import { allowedRequest, responseMask } from "../view/control.ts";
import type { HistoricalView } from "../../features/history/types.ts";

type Messages = Iterable<unknown> | Promise<Iterable<unknown>>;
type Reads = { readonly [K in keyof ClusterControl]?: (request: Parameters<ClusterControl[K]>[0]) => Messages };

/** Throws InvalidArgument if history does not support the method. */
export async function* readAt(
  { clock, view: whole }: { readonly clock: Clock; readonly view: HistoricalView },
  { atMs, method, request }: ReadPastRequest,
  context: CallContext,
): AsyncGenerator<ReadPastResponse> {
  const user = limitedUser(context);
  const scope = scopeOf(whole, user);
  const view = scope === undefined ? whole : scopedView(scope);
  const then = {
    store: { view: () => whole, needsLevel: view.clusters.all()[0]?.needsLevel ?? 0 },
    members: () => membersOf(whole),
    clock: { now: () => atMs, sleep: clock.sleep.bind(clock) },
  };
  const reads = {
    getCluster: () => [{ ...Cluster.create(), spec: view.clusters.all()[0]?.spec }],
    listNodes: (requested) => listNodes(then, requested, []),
    getNode: ({ ref }) => [getNode(then, ref)],
    listNetworks: (requested) => listNetworks(view, requested),
    listServices: (requested) => listServices(view, requested),
    getService: ({ ref }) => [findService(view, ref)],
    listTasks: (requested) => listTasks(view, requested),
    listFiles: (requested) => listFiles(view, requested),
    why: async (requested) => [await why(then, requested, context)],
  } satisfies Reads;
  if (!Object.hasOwn(reads, method)) throw invalid(`history queries do not support "${method}"`);
  const name = method as keyof typeof reads;
  const { responseSerialize } = ControlService[name];
  const sent = decodeRequest(name, request);
  const input = user === undefined ? sent : allowedRequest(name, sent, { user, view: whole });
  const mask = user && responseMask(name, { user, view: whole, nowMs: atMs, request: input });
  const hider = scope && new NameHider(scope);
  const messages = await reads[name](input as never);
  for await (const message of yieldBetweenPages<unknown>(messages, { clock, signal: context.signal })) {
    const masked = mask === undefined ? message : mask(message);
    yield { response: responseSerialize((hider?.message(masked) ?? masked) as never) };
  }
}

function decodeRequest(name: keyof ControlService, bytes: Uint8Array): unknown {
  try {
    return ControlService[name].requestDeserialize(Buffer.from(bytes));
  } catch (error) {
    throw new SwarmError("InvalidArgument", `the history query is not a valid request for "${name}"`, { cause: error });
  }
}

/** The log does not record Raft reachability, so a manager counts as reachable if its node was ready. */
function membersOf(view: HistoricalView): readonly MemberInfo[] {
  return view.nodes.all().flatMap(({ id, managerStatus, status }) =>
    managerStatus === undefined
      ? []
      : {
          nodeId: id,
          addr: managerStatus.addr,
          isLeader: id === view.leaderId,
          isReachable: status.state === NodeStatus_State.READY,
          isDiskFull: managerStatus.isDiskFull === true,
          isLearner: false,
        },
  );
}
