// The access table: which kinds of caller may call each method of a manager's services. A method that is missing here
// does not compile, is not served, and fails a test. Handlers check what a node may do with its own objects.

import type { ImageSourcesService } from "../../../proto/gen/blobs.ts";
import type { NodeCaService } from "../../../proto/gen/ca.ts";
import { ControlService } from "../../../proto/gen/control.ts";
import type { DispatcherService } from "../../../proto/gen/dispatcher.ts";
import type { HistorySegmentsService } from "../../../proto/gen/history-segments.ts";
import type { LeadershipService } from "../../../proto/gen/leadership.ts";
import type { NetworksService } from "../../../proto/gen/networks.ts";
import type { RaftMembershipService, RaftService } from "../../../proto/gen/raft.ts";
import type { RoutersService } from "../../../proto/gen/routes.ts";
import type { CallerKind } from "../../../proto/rpc/caller.ts";
import { type Access, sameAccess } from "../../../proto/rpc/server.ts";

/** A user's call arrives only forwarded by a manager, and then needs its permission (users/permissions.ts). */
const OPERATORS: readonly CallerKind[] = ["local", "user", "manager"];
const NODES: readonly CallerKind[] = ["worker", "manager"];
const MANAGERS: readonly CallerKind[] = ["manager"];
const ANYONE: readonly CallerKind[] = ["anonymous", "worker", "manager"];

interface AccessTable {
  readonly control: Access<ControlService>;
  readonly dispatcher: Access<DispatcherService>;
  readonly leadership: Access<LeadershipService>;
  readonly networks: Access<NetworksService>;
  readonly routers: Access<RoutersService>;
  readonly imageSources: Access<ImageSourcesService>;
  readonly nodeCa: Access<NodeCaService>;
  readonly raftMembership: Access<RaftMembershipService>;
  readonly historySegments: Access<HistorySegmentsService>;
  readonly raft: Access<RaftService>;
}

export const ACCESS: AccessTable = {
  control: sameAccess(ControlService, OPERATORS),
  dispatcher: {
    session: NODES,
    heartbeat: NODES,
    updateTaskStatus: NODES,
    assignments: NODES,
    stream: NODES,
    taskFiles: NODES,
    reportVolumes: NODES,
    reportTrash: NODES,
    reportHostPaths: NODES,
    neededVolumes: NODES,
    reportVolumeJobs: NODES,
    armVolumeLease: NODES,
    disarmVolumeLease: NODES,
    reportHost: NODES,
    leave: NODES,
  },
  leadership: {
    nextLeader: NODES,
  },
  networks: {
    table: NODES,
    acknowledge: NODES,
    acknowledgeStream: NODES,
    withdraw: NODES,
    findAttachable: NODES,
    attachContainer: NODES,
    detachContainer: NODES,
  },
  routers: {
    report: NODES,
  },
  imageSources: {
    tell: NODES,
    find: NODES,
    mayRead: NODES,
    needed: NODES,
    builds: NODES,
    findTag: NODES,
    trustsRegistry: NODES,
    // These check the stored role, because a promoted node's session still uses its worker certificate.
    listTags: NODES,
    remove: NODES,
    leaseBuildSlot: NODES,
  },
  nodeCa: {
    getRootCaCertificate: ANYONE,
    issueNodeCertificate: [...ANYONE, "expired"],
    reportNodeCertificate: NODES,
    rejoinNode: ["anonymous"],
    probeTunnel: ["anonymous"],
  },
  raftMembership: {
    join: MANAGERS,
    leave: MANAGERS,
    confirmUnlockKey: MANAGERS,
  },
  historySegments: {
    fetch: MANAGERS,
  },
  raft: {
    messages: MANAGERS,
    snapshot: MANAGERS,
  },
};
