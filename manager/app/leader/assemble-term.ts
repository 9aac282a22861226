// Creates the parts of one term that the features share: the dispatcher, the reconciliation loop, and the dependencies
// through which features reach both.

import { Dispatcher } from "../../mechanisms/dispatcher/dispatcher.ts";
import { ReconcileLoop } from "./reconcile-loop.ts";
import type { LeaderServicesOptions } from "./options.ts";
import { type WorkerDeps, CATALOG, MANAGER_FEATURES } from "../../features/catalog.ts";
import { TermState } from "../../mechanisms/registration/term-state.ts";
import { StreamBroker } from "../../mechanisms/dispatcher/stream-broker.ts";
import { ImageSources } from "../../mechanisms/dispatcher/images/sources.ts";
import { hasMovingTasks } from "../../mechanisms/orchestrator/host-shutdown.ts";
import { awaitsHandover } from "../../mechanisms/volumes/failover/shutdown.ts";
import type { ServiceImage } from "../../../proto/model/image/mounted-images.ts";
import type { NodeReports } from "../../lifecycle/stacks/unreachable.ts";
import { managerMembers } from "../../persistence/replication/member-info.ts";
import { UserAuthority } from "../../mechanisms/ca/user-authority.ts";
import { rotateTokens } from "../../mechanisms/ca/tokens.ts";
import { prepareRotation } from "../../mechanisms/ca/rotation.ts";
import type { ControlDeps } from "../../control/create-control.ts";
import type { AdmissionDeps } from "../../lifecycle/users/images/admit.ts";

export interface Term {
  readonly dispatcher: Dispatcher;
  readonly passes: ReconcileLoop;
  readonly deps: LeaderServicesOptions & ControlDeps & AdmissionDeps & WorkerDeps & { readonly joining: Set<string> };
}

export function assembleTerm(options: LeaderServicesOptions): Term {
  const { clock, log, logger, probeHost, probeLock, random, stallClock, store, strict } = options;
  const leaderId = log.self.nodeId;
  const termState = new TermState();
  const streams = new StreamBroker({ clock, random });
  const sources = new ImageSources({ store });
  const dispatcher = new Dispatcher({
    peers: sources,
    store,
    clock,
    random,
    streams,
    ownAddr: options.advertiseAddr ?? log.self.addr,
    hasMovingTasks,
    awaitsHandover,
    logger: logger.child("dispatcher"),
    ...(probeHost === undefined
      ? {}
      : { hosts: { probe: probeHost, probeLock, responsive: options.responsiveHosts, ownNodeId: leaderId } }),
  });
  sources.subscribe((nodeId) => dispatcher.peerChanged(nodeId));
  const { routerReports } = dispatcher;
  const whyImageIsLost = (image: ServiceImage): string | undefined => sources.locations.whyLost(image);
  const reports: NodeReports = {
    programPorts: () => dispatcher.programPorts(),
    routers: () => routerReports.whileRunning(),
  };
  const passes = new ReconcileLoop({
    ...reports,
    store,
    clock,
    random,
    stallClock,
    strict,
    termState,
    routerReports,
    whyImageIsLost,
    logger: logger.child("leader"),
  });
  const deps: Term["deps"] = {
    ...options,
    ...CATALOG,
    leaderId,
    termState,

    members: () => managerMembers(log.members()),
    joining: new Set(),
    beforeDemotion: async (nodeId, signal) => {
      for (const { beforeDemotion } of MANAGER_FEATURES) await beforeDemotion?.(deps, nodeId, signal);
    },

    wakePasses: () => passes.wake(),
    failedPasses: passes.failedPasses,

    streams,
    reports,
    routers: routerReports,
    programPorts: () => dispatcher.programPorts(),
    pathReports: () => dispatcher.pathReports(),
    tunnelOf: (nodeId) => dispatcher.tunnelOf(nodeId),
    hasSession: (nodeId) => dispatcher.hasSession(nodeId),
    sessionIdOf: (nodeId) => dispatcher.sessionIdOf(nodeId),

    sources,
    imageGates: sources,
    imageRights: sources,
    managerTags: () => sources.locations.managerTags(),
    whyImageIsLost,

    userAuthority: new UserAuthority({ clock, random }),
    rotateTokens: (rootCa, roles) => rotateTokens(rootCa, roles, random),
    prepareRotation: (current, request) => prepareRotation({ clock, random }, current, request),
  };
  return { dispatcher, passes, deps };
}
