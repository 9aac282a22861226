// The leader's services as every manager offers them, with the check that each one applies to its callers.

import { NodeCaService } from "../../../proto/gen/ca.ts";
import { ImageSourcesService } from "../../../proto/gen/blobs.ts";
import { ControlService } from "../../../proto/gen/control.ts";
import { DispatcherService } from "../../../proto/gen/dispatcher.ts";
import { CachingNetworksService } from "../../mechanisms/dispatcher/network/encoding.ts";
import { LeadershipService } from "../../../proto/gen/leadership.ts";
import { RaftMembershipService } from "../../../proto/gen/raft.ts";
import { RoutersService } from "../../../proto/gen/routes.ts";
import type { Handlers } from "../../../proto/rpc/methods.ts";
import type { RpcServer } from "../../../proto/rpc/server.ts";
import { rootCertificate } from "../../mechanisms/ca/handlers.ts";
import { checkCallKeys } from "../../mechanisms/ca/node-keys.ts";
import type { ClusterControl } from "../../mechanisms/calls/cluster-control.ts";
import type { LeaderLocator } from "../leader/locator.ts";
import { confirmsLeader } from "../../persistence/replication/membership-view.ts";
import type { ReplicatedLog } from "../../persistence/replication/replicated-log.ts";
import type { Store, StoreEvent } from "../../persistence/store/store.ts";
import { ACCESS } from "./access.ts";
import {
  dispatcherHandlers,
  imageSourcesHandlers,
  leadershipHandlers,
  networksHandlers,
  routersHandlers,
} from "./agent-handlers.ts";
import { checkForwarder, checkOperator } from "../../mechanisms/peers/authorization.ts";
import { leaderProxy } from "./leader-proxy.ts";
import { CONTROL_READS } from "../leader/linearizable.ts";
import { checkLeaderSupports } from "./older-leader.ts";
import type { Peers } from "../../mechanisms/peers/peers.ts";

export interface ManagerServices {
  readonly control: ClusterControl;
  readonly membership: Handlers<RaftMembershipService>;
  register(server: Pick<RpcServer, "add">): void;
}

interface Deps {
  readonly store: Store;
  readonly log: ReplicatedLog;
  readonly leadership: LeaderLocator;
  readonly peers: Peers;
}

/** @internal These may list a repository, pull an image or wait for every node, so callers allow them over a minute. */
export const SLOW_CALLS: RegExp =
  /backup|restore|recover|^((create|update|plan|run)Service|planDataRollback|checkCluster|listVolumeHistory|acceptRisk|networkDoctor|removeNetwork|startReboot)$/i;

export function managerServices({ leadership, log, peers, store }: Deps): ManagerServices {
  const onRoles = (listener: () => void): (() => void) =>
    store.subscribe(({ events }) => {
      if (events.some(changesRole)) listener();
    });
  const forwarding = { leadership, peers, onRoles };
  const control = leaderProxy({
    ...forwarding,
    service: ControlService,
    local: (leading) => leading.control,
    admit: (context) => checkOperator(store.view(), context),
    repeatable: [...CONTROL_READS, "replicateFiles"],
    slow: SLOW_CALLS,
    checkPassed: (call, { addr, raftId }) => {
      const reported = log.members().find((member) => member.raftId === raftId)?.program;
      if (reported !== undefined) checkLeaderSupports(call, { ...reported, addr });
    },
  });
  const nodeCa = leaderProxy({
    ...forwarding,
    service: NodeCaService,
    local: (leading) => leading.nodeCa,
    admit: (context) => {
      checkForwarder(store.view(), context);
      checkCallKeys(store.view(), context);
    },
    repeatable: ["getRootCaCertificate", "reportNodeCertificate", "probeTunnel"],
  });
  // The joining node verifies the root certificate, so any manager with state can serve it.
  const getRootCaCertificate: typeof nodeCa.getRootCaCertificate = (request, context) => {
    const response = rootCertificate(store.view());
    if (response === undefined) return nodeCa.getRootCaCertificate(request, context);
    return Promise.resolve({ ...response, hasLeader: confirmsLeader(log.members()) });
  };
  const membership = leaderProxy({
    ...forwarding,
    service: RaftMembershipService,
    local: (leading) => leading.membership,
    admit: (context) => checkForwarder(store.view(), context),
    repeatable: ["join", "leave", "confirmUnlockKey"],
  });
  const managers = (): string[] => log.members().flatMap((member) => (member.isLearner ? [] : [member.addr]));
  const dispatcher = dispatcherHandlers({ leadership, managers });
  const networks = networksHandlers({ leadership });
  const routers = routersHandlers({ leadership });
  const imageSources = imageSourcesHandlers({ leadership });
  return {
    control,
    membership,
    register(server) {
      server.add(ControlService, control, ACCESS.control);
      server.add(DispatcherService, dispatcher, ACCESS.dispatcher);
      server.add(LeadershipService, leadershipHandlers({ leadership }), ACCESS.leadership);
      server.add(CachingNetworksService, networks, ACCESS.networks);
      server.add(RoutersService, routers, ACCESS.routers);
      server.add(ImageSourcesService, imageSources, ACCESS.imageSources);
      server.add(NodeCaService, { ...nodeCa, getRootCaCertificate }, ACCESS.nodeCa);
      server.add(RaftMembershipService, membership, ACCESS.raftMembership);
    },
  };
}

function changesRole(event: StoreEvent): boolean {
  return event.kind === "node" && (event.action === "remove" || event.old?.role !== event.object.role);
}
